package secure

import (
	"crypto/tls"
	"maps"
	"slices"
	"sync"
	"weak"
)

// sinks has the certificates of the configurations that WatchSink was given. An entry goes when the garbage
// collector finds its configuration unused, so libraries needn't say when their last connection ends.
var sinks struct {
	sync.Mutex
	watched []weak.Pointer[watchedSink]
	// handshakes orders the sightings.
	handshakes uint64
}

// watchedSink has the latest sighting of each certificate, by use and subject.
type watchedSink struct{ seen map[[2]string]sighting }

type sighting struct {
	Lifetime
	handshake uint64
}

// WatchSink makes a client's configuration note its own certificate, and those of its servers, for OfSinks.
func WatchSink(c *tls.Config) {
	w := &watchedSink{seen: map[[2]string]sighting{}}
	for _, own := range c.Certificates {
		w.note(Lifetimes(ForSink, own.Leaf))
	}
	c.VerifyConnection = func(s tls.ConnectionState) error {
		w.note(Lifetimes(OfSink, LastingChain(s.VerifiedChains)...))
		return nil
	}
	sinks.Lock()
	defer sinks.Unlock()
	gone := func(p weak.Pointer[watchedSink]) bool { return p.Value() == nil }
	sinks.watched = append(slices.DeleteFunc(sinks.watched, gone), weak.Make(w))
}

func (w *watchedSink) note(all []Lifetime) {
	sinks.Lock()
	defer sinks.Unlock()
	if sinks.handshakes++; len(w.seen) >= mostLifetimes {
		maps.DeleteFunc(w.seen, func(_ [2]string, s sighting) bool { return s.Use == OfSink })
	}
	for _, l := range all {
		w.seen[[2]string{l.Use, l.Subject}] = sighting{l, sinks.handshakes}
	}
}

// OfSinks returns the certificates that the sinks of this process have last used or were last shown.
func OfSinks() (all []Lifetime) {
	sinks.Lock()
	defer sinks.Unlock()
	latest := map[[2]string]sighting{}
	for _, p := range sinks.watched {
		if w := p.Value(); w != nil {
			for name, s := range w.seen {
				if s.handshake > latest[name].handshake {
					latest[name] = s
				}
			}
		}
	}
	for _, s := range latest {
		if s.Use == ForSink {
			all = append(all, s.Lifetime)
		} else {
			all = appendValid(all, s.Lifetime)
		}
	}
	return all
}
