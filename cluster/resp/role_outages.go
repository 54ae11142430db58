package resp

import (
	"sync/atomic"
	"time"
)

// outages knows since when this node has had no master for a namespace.
type outages struct {
	since atomic.Pointer[map[string]time.Time]
}

// sample is called with each tick. It looks at the namespaces once a second.
func (o *outages) sample(s *Server) {
	if s.tick.Load()%int64(time.Second/tickEvery) != 0 {
		return
	}
	since, now := map[string]time.Time{}, s.now()
	for ns := range s.backend.Namespaces() {
		if ns.Database == 0 && lacksMaster(&s.opt, ns) {
			since[ns.Name] = now.Add(-o.length(ns.Name, now))
		}
	}
	o.since.Store(&since)
}

// lacksMaster reports whether masterOf gives unknownHost on one of a namespace's ports.
func lacksMaster(opt *Options, ns *Namespace) bool {
	if ns.FollowsPrimary {
		if state := opt.Standby(ns.Name); (state.Closed || state.Fenced) && state.Primary == "" {
			return true
		}
	}
	return opt.LacksQuorum != nil && opt.LacksQuorum(ns.Name)
}

// length returns how long a namespace's outage has lasted, or 0.
func (o *outages) length(namespace string, now time.Time) time.Duration {
	if all := o.since.Load(); all != nil {
		if since, ok := (*all)[namespace]; ok {
			return now.Sub(since)
		}
	}
	return 0
}
