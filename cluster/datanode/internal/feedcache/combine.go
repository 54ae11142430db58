package feedcache

import (
	"maps"

	"github.com/zankv/zankv/cdc/changefeed"
)

// lacking lists the corrections that the registry needs.
type lacking struct {
	known, stored *changefeed.View
	// older has the ids of which known has a later change, untimed those of changefeeds without a time.
	older   map[string]bool
	untimed []string
}

// combine returns the newest of a view of the registry and the node's memory.
func combine(stored, known *changefeed.View) *lacking {
	l := &lacking{known: stored, stored: stored, older: map[string]bool{}}
	for id, at := range known.Changed {
		switch f := known.Feeds[id]; {
		case at > stored.Changed[id]:
			l.correct(id, at, f)
		case at == stored.Changed[id] && lostCheckpoint(stored.Feeds[id], f):
			l.correct(id, at+1, withCheckpoints(stored.Feeds[id], f))
		}
	}
	for id := range l.known.Feeds {
		if l.known.Changed[id] == 0 {
			l.untimed = append(l.untimed, id)
		}
	}
	return l
}

// correct replaces a changefeed of the registry by f, which was changed at a time. f is nil for a removal.
func (l *lacking) correct(id string, at int64, f *changefeed.Feed) {
	if l.known == l.stored {
		l.known = new(*l.stored)
		l.known.Feeds, l.known.Changed = maps.Clone(l.stored.Feeds), maps.Clone(l.stored.Changed)
	}
	l.older[id], l.known.Changed[id] = true, at
	if delete(l.known.Feeds, id); f != nil {
		l.known.Feeds[id] = &changefeed.Feed{Spec: f.Spec, Progress: f.Progress}
	}
}

// lostCheckpoint reports whether a partition's checkpoint has disappeared. Only a restore does that.
func lostCheckpoint(stored, known *changefeed.Feed) bool {
	if stored == nil || known == nil || stored == known || stored.Spec.Created != known.Spec.Created {
		return false
	}
	for n, p := range known.Progress {
		if undone(stored.Progress[n], p) {
			return true
		}
	}
	return false
}

// undone reports whether a stored progress is from before a partition had its starting point. The partition would
// choose one again, and at "latest" it would skip changes.
func undone(stored, known changefeed.Progress) bool {
	return begun(&known) && !begun(&stored) && stored.Updated < known.Updated
}

func begun(p *changefeed.Progress) bool { return !p.Position.IsZero() || p.Began != "" || p.Forced }

// withCheckpoints returns stored with the later checkpoint of each partition.
func withCheckpoints(stored, known *changefeed.Feed) *changefeed.Feed {
	f := &changefeed.Feed{Spec: stored.Spec, Progress: maps.Clone(known.Progress)}
	for n, p := range stored.Progress {
		if p.Updated >= f.Progress[n].Updated {
			f.Progress[n] = p
		}
	}
	return f
}
