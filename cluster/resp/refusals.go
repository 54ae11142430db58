package resp

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Limit names a limit at which a node refuses clients. The manual's limits.md describes each.
type Limit string

// The limits that end a connection.
const (
	nodeClients      Limit = "max_clients"
	namespaceClients Limit = "namespace_clients"
	noLogin          Limit = "no_login"
	unreadReplies    Limit = "unread_replies"
)

// limitTexts has the beginning of each error that refuses a command at a limit. The client's node counts by them,
// because it alone knows what the client gets in the end, whichever node has refused.
var limitTexts = []struct {
	begins string
	limit  Limit
}{
	{"BUSY too many commands are waiting", "partition_queue"},
	{"BUSY too many commands wait for keys", "blocked_commands"},
	{tooManyWaits, "blocked_commands"},
	{"BUSY more is written", "partition_writes"},
	{"BUSY the node has no memory", "large_writes"},
	{lineBusy, "forwarding"},
	{"BUSY other scripts", "script_memory"},
	{"ERR the script needs more than", "script_memory"},
	{"ERR the script ran for more than", "script_time"},
	{"BUSY too many queries", "searches"},
	{tooManyScanJobs, "scan_jobs"},
	{"OOM subscriptions", "subscriptions"},
	{"OOM the command needs", "client_memory"},
	{"BUSY the disk of", "disk_hung"},
	{"MISCONF ", "disk_space"},
}

// Limits returns the names of all limits.
func Limits() []Limit {
	all := []Limit{nodeClients, namespaceClients, noLogin, unreadReplies}
	for _, l := range limitTexts {
		all = append(all, l.limit)
	}
	return slices.Compact(all)
}

// limitOf returns the limit that an error's text names, or "".
func limitOf(text string) Limit {
	for _, l := range limitTexts {
		if strings.HasPrefix(text, l.begins) {
			return l.limit
		}
	}
	return ""
}

// Refusal says how often a limit has refused clients, and when it did last.
type Refusal struct {
	Count uint64
	Last  time.Time
}

type refusals struct {
	mu      sync.Mutex
	byLimit map[Limit]Refusal
}

func (r *refusals) add(l Limit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byLimit == nil {
		r.byLimit = make(map[Limit]Refusal)
	}
	r.byLimit[l] = Refusal{r.byLimit[l].Count + 1, time.Now()}
}

func (r *refusals) all() map[Limit]Refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.byLimit)
}

// countError counts an error reply, which begins with the minus sign.
func (s *session) countError(reply []byte) {
	const longest = 512
	s.srv.stats.errors.Add(1)
	of := s.tenant
	if s.password != nil && s.opened != "" && s.opened != of.name { // its first keys may have named an open namespace
		of = s.srv.tenants.of(s.opened)
	}
	of.errors.add(reply)
	s.tenant.stats.failed.Add(1)
	if l := limitOf(string(reply[1:min(len(reply), longest)])); l != "" {
		s.tenant.refusals.add(l)
	}
}
