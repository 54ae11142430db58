package psync

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/resp"
)

// serverOf returns what a client can load. A replica ignores a command that it doesn't know, and
// exits at an unknown type in the file. So it gets only what it is known to take.
func serverOf(r resp.Replica) rdb.Server {
	if s, err := rdb.ParseServer(r.Announced); err == nil {
		return s
	}
	major, _, _ := strings.Cut(r.Version, ".")
	switch version, _ := strconv.Atoi(major); {
	case r.StateOnly || !r.Server: // a tool, which reports for itself what it can't read
		return rdb.Server{Fields: true, JSON: true}
	case version >= 9:
		return rdb.Server{Name: "valkey9", Fields: true, Valkey: true}
	case r.Version != "":
		return rdb.Server{Name: "valkey8"}
	case r.Channel:
		return rdb.Server{Name: "redis8", Fields: true}
	}
	return rdb.Server{Name: "redis7.0"}
}

// refusal is the error for data that a replica can't take.
type refusal string

func (r refusal) Error() string { return string(r) }

// takes returns a refusal if a server can't take a row of a snapshot, or a change.
func takes(s rdb.Server, m *event.Mutation) error {
	expires := func(e event.Element) bool { return e.Score != 0 }
	var what, able string
	switch {
	case !s.JSON && m.Type == event.TypeJSON && (m.Op == event.OpSet || m.Op == event.OpValue):
		what, able = rdb.WhatJSON, s.Name+"+json"
	case !s.Fields && m.Op == event.OpHSet && slices.ContainsFunc(m.Elements, expires):
		if what, able = rdb.WhatFields, "redis7.4"; s.JSON {
			able += "+json"
		}
	default:
		return nil
	}
	return refusal(fmt.Sprintf("key %.60q is %s that %s can't load; set replica-announce-ip to %s on a replica that can",
		m.Key, what, s.Name, able))
}

const (
	// A refused replica asks again at once. Until rest times the duration of the refused copy have
	// passed, it gets the same answer without a new copy.
	rest = 10
	// shown is how long INFO shows a refusal after that.
	shown = 10 * time.Second
	// mostRefused bounds the refusals that a node remembers.
	mostRefused = 64
)

// refused is a replica that was refused lately.
type refused struct {
	replica resp.Replica
	err     error
	until   time.Time
}

// remember notes an error if it is a refusal. took is the work that led to it.
func (s *Source) remember(r resp.Replica, err error, took time.Duration) {
	if _, is := errors.AsType[refusal](err); !is {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetLocked(r)
	if len(s.mu.refused) == mostRefused {
		s.mu.refused = slices.Delete(s.mu.refused, 0, 1)
	}
	s.mu.refused = append(s.mu.refused, refused{r, err, time.Now().Add(rest * took)})
}

// forgetLocked removes the refusals of the replica at r's address.
func (s *Source) forgetLocked(r resp.Replica) {
	s.mu.refused = slices.DeleteFunc(s.mu.refused, func(old refused) bool {
		return old.replica.IP == r.IP && old.replica.Port == r.Port && old.replica.Namespace == r.Namespace
	})
}

// stillRefused returns the error of a replica whose refusal is recent, or nil.
func (s *Source) stillRefused(r resp.Replica) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, old := range s.mu.refused {
		if old.replica == r && time.Now().Before(old.until) {
			return old.err
		}
	}
	return nil
}
