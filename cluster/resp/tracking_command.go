package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// trackingMode has the options of CLIENT TRACKING. It is immutable.
type trackingMode struct {
	optIn, optOut, noLoop, bcast bool
	prefixes                     []string
	namespace                    string // whose changes a client in BCAST mode gets
	redirect                     *conn  // the client that gets the messages; nil: this one
}

// Error texts of CLIENT TRACKING and CLIENT CACHING. They are Redis's.
const (
	twoRedirects   = "ERR A client can only redirect to a single other client"
	noSuchRedirect = "ERR The client ID you want redirect to does not exist"
	bothOptions    = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	bcastOptions   = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	prefixNoBcast  = "ERR PREFIX option requires BCAST mode to be enabled"
	switchBcast    = "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	switchOptions  = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	prefixesMeet   = "ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap."
	notCaching     = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	notOptIn       = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	notOptOut      = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."
)

// prefixBytes is what a prefix costs beyond its length.
const prefixBytes = 32

func clientTracking(c *conn, r *command.Reply, args [][]byte) {
	wanted, problem := c.parseTracking(args[3:])
	switch on := isWord(args[2], "on"); {
	case problem != "":
	case !on && !isWord(args[2], "off"):
		problem = command.ErrSyntax
	case !on:
		c.endTracking()
	default:
		if problem = wanted.conflict(c.tracking.mode.Load()); problem == "" {
			problem = c.startTracking(wanted)
		}
	}
	if problem != "" {
		r.Error(problem)
		return
	}
	r.OK()
}

func (c *conn) parseTracking(args [][]byte) (m *trackingMode, problem string) {
	m = new(trackingMode)
	for i := 0; i < len(args); i++ {
		switch word := strings.ToLower(string(args[i])); {
		case word == "optin":
			m.optIn = true
		case word == "optout":
			m.optOut = true
		case word == "noloop":
			m.noLoop = true
		case word == "bcast":
			m.bcast = true
		case word == "prefix" && i+1 < len(args):
			i++
			m.prefixes = append(m.prefixes, string(args[i]))
		case word == "redirect" && i+1 < len(args):
			i++
			id, ok := command.ParseInt(args[i])
			switch {
			case m.redirect != nil:
				return nil, twoRedirects
			case !ok:
				return nil, command.ErrNotInteger
			}
			if m.redirect = c.session.reachable(uint64(id)); m.redirect == nil {
				return nil, noSuchRedirect
			}
		default:
			return nil, command.ErrSyntax
		}
	}
	return m, ""
}

// conflict returns the error for options that contradict each other or the client's present mode.
func (m *trackingMode) conflict(was *trackingMode) (problem string) {
	switch {
	case !m.bcast && len(m.prefixes) > 0:
		return prefixNoBcast
	case was != nil && was.bcast != m.bcast:
		return switchBcast
	case m.bcast && (m.optIn || m.optOut):
		return bcastOptions
	case m.optIn && m.optOut:
		return bothOptions
	case was != nil && (m.optIn && was.optOut || m.optOut && was.optIn):
		return switchOptions
	case !m.bcast:
		return ""
	}
	meet := func(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
	for i, p := range m.prefixes {
		if was != nil {
			if at := slices.IndexFunc(was.prefixes, func(old string) bool { return meet(old, p) }); at >= 0 {
				return fmt.Sprintf(prefixesMeet, p, "an existing", was.prefixes[at])
			}
		}
		if at := slices.IndexFunc(m.prefixes[i+1:], func(other string) bool { return meet(p, other) }); at >= 0 {
			return fmt.Sprintf(prefixesMeet, p, "another provided", m.prefixes[i+1+at])
		}
	}
	return ""
}

// startTracking turns tracking on, or changes its options. In BCAST mode the prefixes are added to those before.
func (c *conn) startTracking(m *trackingMode) (problem string) {
	if problem := c.session.mayUseChannels(); problem != "" {
		return problem
	}
	size := int64(0)
	for _, p := range m.prefixes {
		size += int64(len(p) + prefixBytes)
	}
	if !c.srv.keep(size) {
		return keepsTooMuch
	}
	c.tracking.kept += size
	was := c.tracking.mode.Load()
	c.openPushes()
	if m.redirect != nil && m.redirect != c {
		m.redirect.tracking.redirectedTo.Store(true)
		m.redirect.offerPushes()
	}
	if m.bcast {
		if len(m.prefixes) == 0 {
			m.prefixes = []string{""}
		}
		if was != nil {
			m.prefixes = append(m.prefixes, was.prefixes...)
		}
		slices.Sort(m.prefixes)
		m.prefixes = slices.Compact(m.prefixes)
		m.namespace = c.session.mu.bound
	}
	c.out.putFirst, c.lanes.caches = c.putInvalidations, !m.bcast
	c.session.noLoop = 0
	if m.noLoop {
		c.session.noLoop = c.session.id
	}
	c.tracking.mode.Store(m)
	c.srv.tracked.join(c)
	if m.bcast {
		c.srv.channels.Subscribe(broadcasts{c}, m.changes())
		c.subs.unsettled = true
	}
	return ""
}

// changes is the topic of a client in BCAST mode.
func (m *trackingMode) changes() pubsub.Topic {
	return pubsub.Topic{Namespace: m.namespace, Kind: pubsub.Changes}
}

// moveBroadcasts has a client in BCAST mode hear of the changes in the database that it has selected. It won't
// hear of changes in the former one, so it has to forget what it knows.
func (c *conn) moveBroadcasts() {
	was := c.tracking.mode.Load()
	if was == nil || !was.bcast || was.namespace == c.session.mu.bound {
		return
	}
	c.srv.channels.Unsubscribe(broadcasts{c}, was.changes())
	m := *was
	m.namespace = c.session.mu.bound
	c.tracking.mode.Store(&m)
	c.srv.channels.Subscribe(broadcasts{c}, m.changes())
	c.subs.unsettled = true
	c.invalidate(nil, false)
}

func (c *conn) endTracking() {
	c.adoptPushes(false) // a closing connection must also end pushes that a REDIRECT has just opened
	m := c.tracking.mode.Swap(nil)
	if m == nil {
		return
	}
	if m.bcast {
		c.srv.channels.Unsubscribe(broadcasts{c}, m.changes())
	}
	c.srv.keep(-c.tracking.kept)
	c.session.noLoop, c.tracking.kept = 0, 0
	c.srv.tracked.leave(c)
	c.tracking.caching, c.tracking.reads, c.lanes.caches = false, nil, false
}

func clientCaching(c *conn, r *command.Reply, args [][]byte) {
	yes, mode := isWord(args[2], "yes"), c.tracking.mode.Load()
	switch {
	case mode == nil:
		r.Error(notCaching)
	case !yes && !isWord(args[2], "no"):
		r.Error(command.ErrSyntax)
	case yes && !mode.optIn:
		r.Error(notOptIn)
	case !yes && !mode.optOut:
		r.Error(notOptOut)
	default:
		c.tracking.caching = true
		r.OK()
	}
}

func clientTrackingInfo(c *conn, r *command.Reply, args [][]byte) {
	m, caching := c.tracking.mode.Load(), c.tracking.caching
	off := m == nil
	if off {
		m = new(trackingMode)
	}
	var flags []string
	for _, f := range []struct {
		name string
		on   bool
	}{
		{"off", off}, {"on", !off}, {"bcast", m.bcast}, {"optin", m.optIn}, {"caching-yes", m.optIn && caching}, {"optout", m.optOut}, {"caching-no", m.optOut && caching},
		{"noloop", m.noLoop}, {"broken_redirect", m.broken()},
	} {
		if f.on {
			flags = append(flags, f.name)
		}
	}
	r.Map(3)
	r.BulkString("flags")
	r.Set(len(flags))
	for _, f := range flags {
		r.BulkString(f)
	}
	r.BulkString("redirect")
	clientGetRedir(c, r, args)
	r.BulkString("prefixes")
	r.Array(len(m.prefixes))
	for _, p := range m.prefixes {
		r.BulkString(p)
	}
}

// clientGetRedir answers 0 for a client that gets its invalidations itself, -1 for one without any.
func clientGetRedir(c *conn, r *command.Reply, _ [][]byte) { r.Int(c.tracking.mode.Load().target()) }

// target returns the id of the client that gets the messages, 0 for this one, or -1 without tracking.
func (m *trackingMode) target() int64 {
	switch {
	case m == nil:
		return -1
	case m.redirect == nil:
		return 0
	}
	return int64(m.redirect.session.id)
}

// broken reports whether the client that gets the messages has disconnected.
func (m *trackingMode) broken() bool {
	return m != nil && m.redirect != nil && m.redirect.gone.Load()
}
