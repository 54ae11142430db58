package resp

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

const (
	// maxDenials is the number of entries that a node keeps for each namespace.
	maxDenials = 128
	// As in Redis, a denial is counted in an equal entry if that is among the latest groupAmong, and was
	// updated within groupWithin.
	groupAmong  = 10
	groupWithin = time.Minute
	// Longer names and descriptions of clients are cut.
	maxDenialName, maxDenialClient = 256, 1024
)

// denialKind is what the denials of one entry of ACL LOG have in common.
type denialKind struct {
	reason                acl.Reason
	context, object, user string
}

type denialEntry struct {
	denialKind
	id, count        int64
	client           string
	created, updated time.Time
}

// denialLog is the ACL LOG of one namespace.
type denialLog struct {
	magic   int64 // the namespace's
	nextID  int64
	entries []denialEntry // the latest first
}

// denials holds the ACL LOG of each namespace.
type denials struct {
	mu   sync.Mutex
	logs map[string]*denialLog
}

// ofLocked returns the log of a namespace. A later namespace of the same name begins with an empty one.
func (d *denials) ofLocked(ns *Namespace) *denialLog {
	if d.logs == nil {
		d.logs = map[string]*denialLog{}
	}
	if log := d.logs[ns.Name]; log == nil || log.magic != ns.FirstMagicCode {
		d.logs[ns.Name] = &denialLog{magic: ns.FirstMagicCode}
	}
	return d.logs[ns.Name]
}

func (d *denials) add(ns *Namespace, kind denialKind, client string, now time.Time) {
	kind.object, kind.user = cutTo(kind.object, maxDenialName), cutTo(kind.user, maxDenialName)
	d.mu.Lock()
	defer d.mu.Unlock()
	log := d.ofLocked(ns)
	e := denialEntry{denialKind: kind, id: log.nextID, created: now}
	if i := slices.IndexFunc(log.entries[:min(len(log.entries), groupAmong)], func(e denialEntry) bool {
		return e.denialKind == kind && now.Sub(e.updated) <= groupWithin
	}); i >= 0 {
		e = log.entries[i]
		log.entries = slices.Delete(log.entries, i, i+1)
	} else {
		log.nextID++
	}
	e.count, e.client, e.updated = e.count+1, cutTo(client, maxDenialClient), now
	log.entries = slices.Insert(log.entries[:min(len(log.entries), maxDenials-1)], 0, e)
}

// cutTo returns a copy of the first bytes of a text, so that the rest can be freed.
func cutTo(text string, most int) string { return strings.Clone(text[:min(len(text), most)]) }

func (d *denials) latest(ns *Namespace, n int64) []denialEntry {
	d.mu.Lock()
	defer d.mu.Unlock()
	entries := d.ofLocked(ns).entries
	return slices.Clone(entries[:min(int64(len(entries)), max(n, 0))])
}

func (d *denials) reset(ns *Namespace) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ofLocked(ns).entries = nil
}

// prune drops the logs of namespaces that don't exist any more.
func (d *denials) prune(backend Backend) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.logs, func(name string, _ *denialLog) bool {
		_, exists := backend.Namespace(name)
		return !exists
	})
}

// logDenial records in a namespace's ACL LOG that the client was refused a command, key or channel. context
// is "toplevel", "multi" or "lua". ns may be nil.
func (c *conn) logDenial(ns *Namespace, reason acl.Reason, context, object string) {
	c.logDenialOf(ns, denialKind{reason, context, object, c.session.user()})
	if reason != acl.NoCommand {
		object = "ACL" // the audit log doesn't get the key or channel
	}
	c.session.recordRefusal(object, "no permission for the "+reason.String())
}

func (c *conn) logFailedLogin(ns *Namespace, user string) {
	context := "toplevel"
	if c.tx.answering {
		context = "multi"
	}
	c.logDenialOf(ns, denialKind{acl.NoLogin, context, "AUTH", user})
}

func (c *conn) logDenialOf(ns *Namespace, kind denialKind) {
	if ns != nil {
		c.meter.publish()
		c.srv.denials.add(ns, kind, c.line(), c.srv.now())
	}
}

func aclLog(c *conn, r *command.Reply, args [][]byte) (problem string) {
	count, ok := int64(10), true
	switch {
	case len(args) > 3:
		return wrongSubcommand(args)
	case len(args) == 3 && isWord(args[2], "reset"):
		c.srv.denials.reset(c.session.home)
		r.OK()
		return ""
	case len(args) == 3:
		if count, ok = command.ParseInt(args[2]); !ok {
			return command.ErrNotInteger
		}
	}
	entries, now := c.srv.denials.latest(c.session.home, count), c.srv.now()
	r.Array(len(entries))
	for i := range entries {
		entries[i].reply(r, now)
	}
	return ""
}

func (e *denialEntry) reply(r *command.Reply, now time.Time) {
	text := func(name, value string) { r.BulkString(name); r.BulkString(value) }
	number := func(name string, value int64) { r.BulkString(name); r.Int(value) }
	r.Map(10)
	number("count", e.count)
	text("reason", e.reason.String())
	text("context", e.context)
	text("object", e.object)
	text("username", e.user)
	r.BulkString("age-seconds")
	r.Double(float64(now.Sub(e.updated).Milliseconds()) / 1000)
	text("client-info", e.client)
	number("entry-id", e.id)
	number("timestamp-created", e.created.UnixMilli())
	number("timestamp-last-updated", e.updated.UnixMilli())
}
