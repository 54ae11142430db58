package meta

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// A store that was restored from a backup may be changed before a node corrects it. The store and the node
// then each have changes that the other lacks, under the same values of Version. So every setting has the
// time of its last change, and the two are merged setting by setting. Version decides only between equal
// times, which are those of changes by earlier releases.

// deletionSetting is the name of Namespace.Deletion among the settings.
const deletionSetting = "deletion"

// setting is a part of a namespace that changes as a whole. Users are handled apart.
type setting struct {
	name string
	// fields returns pointers to the setting's fields.
	fields func(*Namespace) []any
}

var settings = func() []setting {
	all := []setting{
		{deletionSetting, func(n *Namespace) []any { return []any{&n.Deletion} }},
		{"backups", func(n *Namespace) []any { return []any{&n.Backups} }},
		{"restores", func(n *Namespace) []any { return []any{&n.Restores} }},
		{"growing", func(n *Namespace) []any { return []any{&n.Growing} }},
		{SharedPassword, func(n *Namespace) []any { return []any{&n.Password, &n.Lock} }},
	}
	for _, o := range Options {
		if o.field != nil && o.Name != SharedPassword {
			all = append(all, setting{o.Name, func(n *Namespace) []any { return []any{o.field(n)} }})
		}
	}
	return all
}()

func (s setting) equal(a, b *Namespace) bool { return reflect.DeepEqual(s.fields(a), s.fields(b)) }

func (s setting) copy(to, from *Namespace) {
	for i, field := range s.fields(to) {
		reflect.ValueOf(field).Elem().Set(reflect.ValueOf(s.fields(from)[i]).Elem())
	}
}

// stampLocal gives the time now, in ms since 1970, to the settings that differ from before and that stamp
// doesn't cover.
func (n *Namespace) stampLocal(before *Namespace, now int64) {
	for _, s := range settings {
		shared := n.Database == 0 && (s.name == SharedPassword || slices.Contains(sharedOptions, s.name))
		if shared || s.equal(n, before) || s.name == SharedPassword && n.onlyHashed(before) {
			continue
		}
		n.LocalStamps = with(n.LocalStamps, s.name, max(now, n.LocalStamps[s.name]+1))
	}
}

// with returns a copy of a map in which a key has a value.
func with[V any](m map[string]V, key string, value V) map[string]V {
	c := map[string]V{}
	maps.Copy(c, m)
	c[key] = value
	return c
}

// NewestSettings combines the settings that a store holds with those that somebody remembers. If known has
// nothing newer, it returns stored and false. Otherwise the result's Version is above stored's.
func NewestSettings(stored, known *Namespace) (Namespace, bool) {
	if known.MagicCode != stored.MagicCode || known.Version == stored.Version && reflect.DeepEqual(stored, known) {
		return *stored, false
	}
	ns := merge(stored, known)
	if known.Version <= stored.Version && reflect.DeepEqual(&ns, stored) {
		return ns, false
	}
	ns.Version, ns.Edits = known.Version, mergeEdits(stored.Edits, known.Edits)
	if known.Version <= stored.Version || !reflect.DeepEqual(&ns, known) {
		ns.Version = max(known.Version, stored.Version) + 1
	}
	return ns, true
}

// merge returns stored with each setting and user of which known has a later change.
func merge(stored, known *Namespace) Namespace {
	ns, counted := *stored, cmp.Compare(known.Version, stored.Version)
	ns.EventFormat = max(known.EventFormat, stored.EventFormat)
	for _, s := range settings {
		shared, local := known.Stamps[s.name], known.LocalStamps[s.name]
		timed := cmp.Or(cmp.Compare(shared, stored.Stamps[s.name]), cmp.Compare(local, stored.LocalStamps[s.name]))
		if cmp.Or(timed, counted) <= 0 {
			continue
		}
		s.copy(&ns, known)
		if shared > stored.Stamps[s.name] {
			ns.Stamps = with(ns.Stamps, s.name, shared)
		}
		if local > stored.LocalStamps[s.name] {
			ns.LocalStamps = with(ns.LocalStamps, s.name, local)
		}
	}
	var later UserChanges
	for _, c := range known.ChangedUsers(stored) {
		knownAt := known.userChanged(c.Name, stored.Stamps[SharedUser+c.Name])
		if cmp.Or(cmp.Compare(knownAt, stored.userChanged(c.Name, c.Time)), counted) > 0 {
			later = append(later, c)
		}
	}
	ns.ApplyUsers(later)
	ns.Forgotten = max(known.Forgotten, stored.Forgotten)
	return ns
}

// userChanged returns the time of a user's last change. others is the user's stamp in another version of the
// namespace. If that is no later than Forgotten, and n has no trace of the user, then n has seen its deletion.
func (n *Namespace) userChanged(name string, others int64) int64 {
	at, stamped := n.Stamps[SharedUser+name]
	if _, exists := n.Users[name]; !stamped && !exists && others > 0 && others <= n.Forgotten {
		return n.Forgotten + 1
	}
	return at
}

// mergeEdits returns the latest edits of both lists. It is known itself if stored has no others.
func mergeEdits(stored, known []Edit) []Edit {
	merged := Namespace{Edits: known}
	for _, e := range stored {
		seen := slices.ContainsFunc(known, func(k Edit) bool { return k.Time.Equal(e.Time) })
		if !seen && (len(known) < maxEdits || e.Time.After(known[0].Time)) {
			merged.AddEdit(e)
		}
	}
	return merged.Edits
}
