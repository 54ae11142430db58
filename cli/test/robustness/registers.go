package robustness

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// Registers are all writes to each register in either cluster, according to the feeds. A register
// is the smallest unit with its own version. From these writes a test can tell from the outside
// which ones were lost because their authors didn't know of each other.
type Registers struct {
	Namespace string
	writes    map[register]map[conflict.Version]write
	// removals has the version of the removal for each register whose last change in the current
	// feed was a removal, whoever made it. A removal is forgotten once every cluster has it, so a
	// later write may name no previous version.
	removals map[register]conflict.Version
}

// register is a key, or one element of it.
type register struct{ key, sub string }

func (r register) String() string {
	if r.sub == "" {
		return r.key
	}
	return r.key + " " + r.sub
}

// write is a write to a register, made by the cluster in its version.
type write struct {
	prev    conflict.Version
	value   string
	removed bool
	added   bool // a member of a set
}

// registerPrefix begins the keys whose registers are checked. Of these keys, only strings are
// written as a whole.
const registerPrefix = "r"

// ReadRegisters reads the feeds of a namespace in both clusters.
func (p *Pair) ReadRegisters(ctx context.Context, s Shared) (*Registers, error) {
	r := &Registers{Namespace: s.Name, writes: map[register]map[conflict.Version]write{}}
	for i, c := range p.Clusters {
		for n := range s.Partitions[i] {
			r.removals = map[register]conflict.Version{}
			if err := ReadFeed(ctx, c, s.Name, n, r.take); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// take notes a change: a write of the feed's own cluster, or one that came from the other.
func (r *Registers) take(l *event.Line, names event.Names) error {
	m := &l.Mutation
	if !strings.HasPrefix(string(m.Key), registerPrefix) || m.Op == event.OpExpire {
		return nil
	}
	version := func(v event.Version) conflict.Version {
		if v.IsZero() {
			return conflict.Version{}
		}
		return conflict.Version{Time: v.Time, Cluster: names.ID(v.Cluster)}
	}
	key, local := string(m.Key), m.Origin == nil
	switch {
	case m.Op.WritesString():
		r.add(register{key: key}, version(m.Version), write{prev: version(m.Prev), value: string(m.Value)}, local)
	case m.Op.ChangesExpiry():
		r.add(register{key, "(expiry)"}, version(m.Version), write{prev: version(m.Prev), value: strconv.FormatInt(m.ExpireAt, 10), removed: m.Op == event.OpPersist}, local)
	case m.Op.OnElements() && m.Type != event.TypeList && m.Type != event.TypeBitmap:
		for i := range m.Elements {
			e := &m.Elements[i]
			value := string(e.Value)
			if m.Op == event.OpZAdd {
				value = strconv.FormatFloat(e.Score, 'g', -1, 64)
			}
			r.add(register{key, string(e.Sub)}, version(m.Version), write{prev: version(e.Prev), value: value, removed: m.Op.Removes(), added: m.Op == event.OpSAdd}, local)
		}
	default:
		return fmt.Errorf("robustness: %s of %s, a key whose registers are counted", m.Op, key)
	}
	return nil
}

// add notes a change of a register, in the feed's order. Only a local change counts as a write.
func (r *Registers) add(reg register, v conflict.Version, w write, local bool) {
	if w.prev == (conflict.Version{}) {
		w.prev = r.removals[reg]
	}
	delete(r.removals, reg)
	if w.removed {
		r.removals[reg] = v
	}
	if !local {
		return
	}
	if r.writes[reg] == nil {
		r.writes[reg] = map[conflict.Version]write{}
	}
	r.writes[reg][v] = w
}

// ends returns the writes of a register that no other write knowingly replaced, and the latest of
// them.
func (r *Registers) ends(reg register) (all []conflict.Version, latest conflict.Version) {
	known := map[conflict.Version]bool{}
	for _, w := range r.writes[reg] {
		known[w.prev] = true
	}
	for v := range r.writes[reg] {
		if known[v] {
			continue
		}
		all = append(all, v)
		if v.Time > latest.Time || v.Time == latest.Time && v.Cluster > latest.Cluster {
			latest = v
		}
	}
	return all, latest
}

// doneElsewhere reports whether a write removes a register or adds a member, and another cluster did
// the same concurrently. Such a write isn't lost, because both wanted it.
func (r *Registers) doneElsewhere(reg register, v conflict.Version) bool {
	this := r.writes[reg][v]
	if !this.removed && !this.added {
		return false
	}
	for other, w := range r.writes[reg] {
		if w.removed == this.removed && w.added == this.added && other.Cluster != v.Cluster && !r.knows(reg, v, other) && !r.knows(reg, other, v) {
			return true
		}
	}
	return false
}

// knows reports whether the author of write v knew the other write, by following the previous
// versions.
func (r *Registers) knows(reg register, v, other conflict.Version) bool {
	for v != (conflict.Version{}) && v != other {
		v = r.writes[reg][v].prev
	}
	return v == other
}

// Verdict is the result of Check.
type Verdict struct{ Registers, Writes, Lost int }

// Check checks that content has the latest write of each register, and that each lost write has a
// row in a conflict log. A write is lost if nobody knowingly replaced it and it isn't the latest. A
// removal or a new member needs no row if another cluster did the same.
func (r *Registers) Check(content map[string]Entry, logs ConflictLog) (v Verdict, err error) {
	var errs []error
	for reg, writes := range r.writes {
		v.Registers++
		v.Writes += len(writes)
		ends, latest := r.ends(reg)
		if err := reg.check(content, writes[latest]); err != nil {
			errs = append(errs, fmt.Errorf("%w: the latest is %s, of %d that nobody knew", err, latest, len(ends)))
		}
		for _, end := range ends {
			if end == latest {
				continue
			}
			v.Lost++
			if !logs.Sides[reg][end] && !r.doneElsewhere(reg, end) {
				errs = append(errs, fmt.Errorf("robustness: %s: the write at %s (%+v) is lost, and no conflict log has it; %s won", reg, end, writes[end], latest))
			}
		}
	}
	return v, errors.Join(errs...)
}

// check compares a register with the last write to it.
func (reg register) check(content map[string]Entry, last write) error {
	e, there := content[reg.key]
	got := ""
	switch {
	case reg.sub == "(expiry)":
		got, there = strconv.FormatInt(e.ExpireAt, 10), e.ExpireAt != 0
	case reg.sub == "":
		got = e.Value
	default:
		got, there = partsOf(e)[reg.sub], false
		_, there = partsOf(e)[reg.sub]
	}
	if there == last.removed || there && got != last.value {
		return fmt.Errorf("robustness: %s is %q (there: %v), want %+v", reg, got, there, last)
	}
	return nil
}
