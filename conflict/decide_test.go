package conflict

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// at returns a version by the first letter of its cluster: a for alpha, m for mid, z for zeta.
func at(time int64, cluster byte) event.Version {
	for n, id := range names {
		if id != "" && id[0] == cluster {
			return event.Version{Time: time, Cluster: event.ClusterNumber(n)}
		}
	}
	return event.Version{}
}

// text returns a stored string. The table's cases are described from the view of cluster alpha.
func text(v event.Version) *Stored {
	return &Stored{Meta: event.Meta{Type: event.TypeString, Version: v, Floor: v, ExpiryVersion: v, Value: []byte("here")}, Exists: true}
}

func removed(v event.Version) *Stored {
	return &Stored{Meta: event.Meta{Version: v, Floor: v, ExpiryVersion: v}}
}

// holds returns a stored collection in which the mutation's only element has this version, or a
// tombstone of this version if there is false.
func holds(t event.Type, latest, floor, element event.Version, there bool) *Stored {
	st := &Stored{Meta: event.Meta{Type: t, Version: latest, Floor: floor, Generation: 7, Count: 1}, Exists: true}
	st.Elements = []Element{{Sub: []byte("f"), Value: []byte("here"), Version: element, Exists: there}}
	st.All = st.Elements
	if !there {
		st.All = []Element{{Sub: []byte("other"), Version: latest, Exists: true}}
	}
	return st
}

func set(v, prev event.Version) *event.Mutation {
	m := &event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte(key), Value: []byte("there"), Version: v, Prev: prev, Floor: v, ExpiryVersion: v}
	m.Before.Exists = !prev.IsZero()
	return m
}

func del(v, prev event.Version) *event.Mutation {
	m := set(v, prev)
	m.Op, m.Value, m.Tombstone = event.OpDel, nil, true
	return m
}

// deletes returns a DEL of a key that had this type.
func deletes(t event.Type, v event.Version) *event.Mutation {
	m := del(v, at(3, 'z'))
	m.Type = t
	return m
}

// same returns a write of what holds has stored.
func same(m *event.Mutation) *event.Mutation {
	m.Elements[0].Value = []byte("here")
	return m
}

func expireAt(v, prev event.Version) *event.Mutation {
	return &event.Mutation{Op: event.OpExpireAt, Type: event.TypeString, Key: []byte(key), ExpireAt: farAway, Version: v, Prev: prev, ExpiryVersion: v, Before: event.Before{Exists: true}}
}

// writes returns an op on element f, whose version at the origin was prev.
func writes(op event.Op, v, prev event.Version) *event.Mutation {
	return &event.Mutation{
		Op: op, Type: op.ElementType(), Key: []byte(key), Version: v, KeyVersion: v, Prev: prev, Count: 1, Generation: 9,
		Elements: []event.Element{{Sub: []byte("f"), Value: []byte("there"), Prev: prev, Exists: !prev.IsZero()}},
		Before:   event.Before{Exists: !prev.IsZero(), Generation: 9, Type: op.ElementType()},
	}
}

var never event.Version

// TestTable covers the rule's table for each kind of register and both policies.
func TestTable(t *testing.T) {
	hash, member, bits, list := event.TypeHash, event.TypeSet, event.TypeBitmap, event.TypeList
	for _, c := range []struct {
		about  string
		policy Policy
		st     *Stored
		m      *event.Mutation
		action Action
		reason Reason
		emits  string
	}{
		// Strings.
		{"nobody else wrote", 1, text(at(3, 'z')), set(at(5, 'z'), at(3, 'z')), Apply, Unchanged, "set"},
		{"nothing was there", 1, &Stored{}, set(at(5, 'z'), never), Apply, Unchanged, "set"},
		{"both wrote, it is later", 1, text(at(4, 'a')), set(at(5, 'z'), at(3, 'z')), Overwrite, Later, "set"},
		{"both wrote, it is older", 1, text(at(6, 'a')), set(at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"a tie, its id is greater", 1, text(at(5, 'a')), set(at(5, 'z'), never), Overwrite, Later, "set"},
		{"a tie, its id is less", 1, text(at(5, 'm')), set(at(5, 'a'), never), Ignore, Older, ""},
		{"it is here", 1, text(at(5, 'z')), set(at(5, 'z'), at(3, 'z')), AlreadyApplied, SameVersion, ""},
		{"it was deleted since", 1, removed(at(6, 'a')), set(at(5, 'z'), never), Ignore, Older, ""},
		{"it was deleted before", 1, removed(at(4, 'a')), set(at(5, 'z'), at(3, 'z')), Overwrite, Later, "set"},
		{"both deleted", 1, removed(at(4, 'a')), del(at(5, 'z'), at(3, 'z')), Apply, BothRemoved, "del"},
		{"both deleted, here later", 1, removed(at(6, 'a')), del(at(5, 'z'), at(3, 'z')), Ignore, BothRemoved, ""},
		{"a delete that is later", 1, text(at(4, 'a')), del(at(5, 'z'), at(3, 'z')), Overwrite, Later, "del"},
		{"a delete that is older", 1, text(at(6, 'a')), del(at(5, 'z'), at(3, 'z')), Ignore, Older, ""},

		// Hash fields.
		{"nobody else wrote the field", 1, holds(hash, at(9, 'a'), never, at(3, 'z'), true), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Apply, Unchanged, "hset"},
		{"both wrote the field, it is later", 1, holds(hash, at(9, 'a'), never, at(4, 'a'), true), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Overwrite, Later, "hset"},
		{"both wrote the field, it is older", 1, holds(hash, at(9, 'a'), never, at(6, 'a'), true), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"the floor is later", 1, holds(hash, at(9, 'a'), at(6, 'a'), at(3, 'z'), false), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"the field's tombstone is later", 1, holds(hash, at(9, 'a'), never, at(6, 'a'), false), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"the field's tombstone is what it knew", 1, holds(hash, at(9, 'a'), never, at(3, 'z'), false), writes(event.OpHSet, at(5, 'z'), at(3, 'z')), Apply, Unchanged, "hset"},
		{"both removed the field", 1, holds(hash, at(9, 'a'), never, at(6, 'a'), false), writes(event.OpHDel, at(5, 'z'), at(3, 'z')), Ignore, BothRemoved, ""},
		{"both removed the field, it later", 1, holds(hash, at(9, 'a'), never, at(4, 'a'), false), writes(event.OpHDel, at(5, 'z'), at(3, 'z')), Apply, BothRemoved, "hdel"},
		{"a delete over a later field", 1, holds(hash, at(9, 'a'), never, at(9, 'a'), true), del(at(5, 'z'), at(3, 'z')), Ignore, Older, "persist"},

		// Types that clash.
		{"a later string over a hash", 1, holds(hash, at(4, 'a'), never, at(4, 'a'), true), set(at(5, 'z'), never), Overwrite, Later, "set"},
		{"an older string under a hash", 1, holds(hash, at(6, 'a'), never, at(6, 'a'), true), set(at(5, 'z'), never), Ignore, Older, "persist"},
		{"a later field over a string", 1, text(at(4, 'a')), writes(event.OpHSet, at(5, 'z'), never), Overwrite, Later, "hset"},
		{"an older field under a string", 1, text(at(6, 'a')), writes(event.OpHSet, at(5, 'z'), never), Ignore, Older, ""},
		{"a member into a hash", 2, holds(hash, at(4, 'a'), never, at(4, 'a'), true), writes(event.OpSAdd, at(5, 'z'), never), Diverge, TypesClash, ""},
		{"a field into a set", 2, holds(member, at(4, 'a'), never, at(4, 'a'), true), writes(event.OpHSet, at(5, 'z'), never), Diverge, TypesClash, ""},
		{"a later string over a set", 1, holds(member, at(4, 'a'), never, at(4, 'a'), true), set(at(5, 'z'), never), Overwrite, Later, "set"},
		{"a later delete of a list, over a string", 1, text(at(4, 'a')), deletes(list, at(5, 'z')), Overwrite, Later, "del"},
		{"a later delete of a string, over a list", 1, holds(list, at(4, 'a'), never, never, false), deletes(event.TypeString, at(5, 'z')), Overwrite, Later, "del"},
		{"an older delete, over a list", 1, holds(list, at(6, 'a'), never, never, false), deletes(list, at(5, 'z')), Diverge, NotPrev, "persist"}, // its expiry counts

		// Members.
		{"nobody else wrote the member", 1, holds(member, at(9, 'a'), never, never, false), writes(event.OpSAdd, at(5, 'z'), never), Apply, Unchanged, "sadd"},
		{"both wrote the member", 1, holds(member, at(4, 'a'), never, at(4, 'a'), true), writes(event.OpSRem, at(5, 'z'), at(3, 'z')), Diverge, NotPrev, ""},
		{"both wrote the member, by element", 2, holds(member, at(4, 'a'), never, at(4, 'a'), true), writes(event.OpSRem, at(5, 'z'), at(3, 'z')), Overwrite, Later, "srem"},
		{"the member is later", 1, holds(member, at(6, 'a'), never, at(6, 'a'), true), writes(event.OpSAdd, at(5, 'z'), at(3, 'z')), Diverge, Older, ""},
		{"the member is later, by element", 2, holds(member, at(6, 'a'), never, at(6, 'a'), true), writes(event.OpSAdd, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"both removed the member", 1, holds(member, at(9, 'a'), never, at(6, 'a'), false), writes(event.OpSRem, at(5, 'z'), at(3, 'z')), Ignore, BothRemoved, ""},
		{"both added the member", 1, holds(member, at(4, 'a'), never, at(4, 'a'), true), same(writes(event.OpSAdd, at(5, 'z'), never)), Overwrite, SameContent, "sadd"},
		{"a removal older than the member", 1, holds(member, at(6, 'a'), never, at(6, 'a'), true), writes(event.OpSRem, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"a member under its later removal", 1, holds(member, at(9, 'a'), never, at(6, 'a'), false), writes(event.OpSAdd, at(5, 'z'), never), Diverge, Older, ""},
		{"a member over its older removal", 1, holds(member, at(9, 'a'), never, at(4, 'a'), false), writes(event.OpSAdd, at(5, 'z'), at(3, 'z')), Overwrite, Later, "sadd"},
		{"a member older than a delete", 1, holds(member, at(9, 'a'), at(6, 'a'), never, false), writes(event.OpSAdd, at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"a member later than a delete", 1, holds(member, at(9, 'a'), at(4, 'a'), never, false), writes(event.OpSAdd, at(5, 'z'), at(3, 'z')), Overwrite, Later, "sadd"},

		// Lists and bitmaps, under any policy. A list changes only as a whole, and a bitmap is a string.
		{"nobody else wrote the list", 2, holds(list, at(3, 'z'), never, never, false), writes(event.OpRPush, at(5, 'z'), at(3, 'z')), Apply, Unchanged, "rpush"},
		{"both wrote the list", 2, holds(list, at(4, 'a'), never, never, false), writes(event.OpRPush, at(5, 'z'), at(3, 'z')), Diverge, NotPrev, ""},
		{"the list is here", 2, holds(list, at(5, 'z'), never, never, false), writes(event.OpRPush, at(5, 'z'), at(3, 'z')), AlreadyApplied, SameVersion, ""},
		{"a list that is made", 2, removed(at(3, 'a')), writes(event.OpRPush, at(5, 'z'), never), Apply, BothAbsent, "rpush"},
		{"a list whose items aren't here", 2, removed(at(3, 'a')), writes(event.OpLPop, at(5, 'z'), at(3, 'z')), Diverge, NotPrev, ""},
		{"both wrote the segment", 1, holds(bits, at(4, 'a'), never, at(4, 'a'), true), writes(event.OpBits, at(5, 'z'), at(3, 'z')), Overwrite, Later, "setbits"},
		{"nobody else wrote the segment", 1, holds(bits, at(4, 'a'), never, at(3, 'z'), true), writes(event.OpBits, at(5, 'z'), at(3, 'z')), Apply, Unchanged, "setbits"},

		// Expiries, of whatever type.
		{"nobody else set the expiry", 1, holds(list, at(9, 'a'), never, never, false), expireAt(at(5, 'z'), never), Apply, Unchanged, "expireat"},
		{"both set the expiry, here later", 1, text(at(6, 'a')), expireAt(at(5, 'z'), at(3, 'z')), Ignore, Older, ""},
		{"both set the expiry, it is later", 1, text(at(4, 'a')), expireAt(at(5, 'z'), at(3, 'z')), Overwrite, Later, "expireat"},
		{"the expiry of a key that is deleted", 1, removed(at(4, 'a')), expireAt(at(5, 'z'), at(3, 'z')), Overwrite, Later, "del"},

		// Mutations that are never replayed.
		{"a key that expired elsewhere", 1, text(at(4, 'a')), &event.Mutation{Op: event.OpExpire, Version: at(4, 'a')}, Ignore, NeverReplayed, ""},
		{"a range", 1, &Stored{}, &event.Mutation{Op: event.OpRange, Version: at(4, 'a')}, Diverge, NoRule, ""},
		{"an op of a newer program", 1, &Stored{}, &event.Mutation{Op: 99, Version: at(4, 'a')}, Diverge, NoRule, ""},
	} {
		var d Decision
		env := &Env{Names: names, Self: at(1, 'a').Cluster, Policy: c.policy, Generation: 8}
		Decide(&d, env, c.st, c.m)
		var emits []string
		for i := range d.Emit {
			emits = append(emits, d.Emit[i].Op.String())
			if d.Emit[i].Version != c.m.Version || d.Emit[i].Origin == nil {
				t.Errorf("%s: emits version %s, origin %v", c.about, show(d.Emit[i].Version), d.Emit[i].Origin)
			}
		}
		last := d.Outcomes[len(d.Outcomes)-1]
		if d.Action == Overwrite {
			last = d.Outcomes[0]
		}
		if got := strings.Join(emits, " "); d.Action != c.action || last.Reason != c.reason || got != c.emits {
			t.Errorf("%s: %s, %s, emits %q; want %s, %s, %q", c.about, d.Action, last.Reason, got, c.action, c.reason, c.emits)
		}
	}
}

// TestWatermark: tombstones at or below the watermark don't exist, and the same holds for prev
// versions. Older writes are refused.
func TestWatermark(t *testing.T) {
	for _, c := range []struct {
		about  string
		st     *Stored
		m      *event.Mutation
		action Action
		reason Reason
	}{
		{"it knew a tombstone that is gone here", &Stored{}, set(at(15, 'z'), at(9, 'z')), Apply, Unchanged},
		{"what it knew is above the watermark", &Stored{}, set(at(15, 'z'), at(11, 'z')), Overwrite, Later},
		{"a tombstone below the watermark", removed(at(9, 'a')), set(at(15, 'z'), at(8, 'z')), Apply, Unchanged},
		{"older than the watermark, into nothing", &Stored{}, set(at(9, 'z'), never), Diverge, TooOld},
		{"older than the watermark and than a tombstone below it", removed(at(10, 'a')), set(at(9, 'z'), never), Diverge, TooOld},
		{"older than the watermark, over what is known", text(at(5, 'a')), set(at(9, 'z'), never), Overwrite, Later},
		{"a field older than the watermark", holds(event.TypeHash, at(20, 'a'), never, never, false), writes(event.OpHSet, at(9, 'z'), never), Diverge, TooOld},
		{"a field's tombstone below the watermark", holds(event.TypeHash, at(20, 'a'), never, at(9, 'a'), false), writes(event.OpHSet, at(15, 'z'), never), Apply, Unchanged},
		{"a field's tombstone above it", holds(event.TypeHash, at(20, 'a'), never, at(16, 'a'), false), writes(event.OpHSet, at(15, 'z'), never), Ignore, Older},
		{"an old delete of nothing", &Stored{}, del(at(9, 'z'), at(8, 'z')), Apply, Unchanged},
	} {
		var d Decision
		Decide(&d, &Env{Names: names, Policy: PolicyDefault, Watermark: 10, Generation: 8}, c.st, c.m)
		if d.Action != c.action || d.Outcomes[0].Reason != c.reason {
			t.Errorf("%s: %s, %s; want %s, %s", c.about, d.Action, d.Outcomes[0].Reason, c.action, c.reason)
		}
		if d.Action == Diverge && len(d.Emit) > 0 {
			t.Errorf("%s: emits %s", c.about, describe(&d.Emit[0]))
		}
	}
}

// TestWait: a mutation that builds on a third cluster's missing change waits for it, and changes
// nothing meanwhile.
func TestWait(t *testing.T) {
	self, reached := at(1, 'a').Cluster, int64(0)
	decide := func(st *Stored, m *event.Mutation, waited bool) Decision {
		var d Decision
		Decide(&d, &Env{Names: names, Self: self, Policy: PolicyDefault, Generation: 8, Waited: waited,
			Reached: func(c event.ClusterNumber) int64 {
				if c != at(1, 'm').Cluster {
					t.Errorf("asked about cluster %s", names.ID(c))
				}
				return reached
			}}, st, m)
		return d
	}
	third := set(at(9, 'z'), at(7, 'm'))
	if d := decide(text(at(5, 'a')), third, false); d.Action != Wait || d.Outcomes[0].Reason != PrevNotHere || len(d.Emit) > 0 {
		t.Errorf("before it came: %s, %s, emits %d", d.Action, d.Outcomes[0].Reason, len(d.Emit))
	}
	if d := decide(text(at(5, 'a')), third, true); d.Action != Overwrite {
		t.Errorf("when time has passed: %s", d.Action)
	}
	if d := decide(text(at(7, 'm')), third, false); d.Action != Apply {
		t.Errorf("when it is here: %s", d.Action)
	}
	reached = 7
	if d := decide(text(at(5, 'a')), third, false); d.Action != Overwrite {
		t.Errorf("when it came and was lost: %s", d.Action)
	}
	reached = 0
	for _, prev := range []event.Version{at(7, 'z'), at(4, 'a')} {
		if d := decide(text(at(5, 'a')), set(at(9, 'z'), prev), false); d.Action != Overwrite {
			t.Errorf("upon %s: %s", show(prev), d.Action)
		}
	}
	two := writes(event.OpHSet, at(9, 'z'), never)
	two.Elements = append(two.Elements, event.Element{Sub: []byte("g"), Value: []byte("there"), Prev: at(7, 'm'), Exists: true})
	st := holds(event.TypeHash, at(5, 'a'), never, never, false)
	st.Elements = append(st.Elements, Element{Sub: []byte("g"), Version: at(5, 'a'), Exists: true})
	if d := decide(st, two, false); d.Action != Wait || len(d.Emit) > 0 || d.Outcomes[0].Action != Apply {
		t.Errorf("one of two fields: %s, emits %d, the other one %s", d.Action, len(d.Emit), d.Outcomes[0].Action)
	}
}

// TestHeals: a whole-key write ends a divergence if it is later than everything known of the key.
func TestHeals(t *testing.T) {
	for _, c := range []struct {
		m      *event.Mutation
		until  event.Version
		action Action
		heals  bool
	}{
		{set(at(9, 'z'), at(8, 'z')), at(8, 'z'), Overwrite, true},
		{del(at(9, 'z'), at(8, 'z')), at(8, 'z'), Overwrite, true},
		{set(at(9, 'z'), at(8, 'z')), at(9, 'z'), Overwrite, false}, // the write that was held back
		{set(at(4, 'z'), at(3, 'z')), at(3, 'z'), Diverge, false},
		{set(at(9, 'z'), at(8, 'z')), never, Overwrite, false},
		{writes(event.OpRPush, at(9, 'z'), at(8, 'z')), at(8, 'z'), Diverge, false},
	} {
		st := holds(event.TypeList, at(5, 'a'), never, never, false)
		st.Diverged = c.until
		var d Decision
		Decide(&d, &Env{Names: names, Policy: PolicyElement, Generation: 8}, st, c.m)
		wrote := len(d.Emit) > 0 && !d.Emit[0].Op.ChangesExpiry()
		if d.Heals != c.heals || d.Action != c.action || wrote != (c.action == Overwrite) {
			t.Errorf("%s, diverged until %s: %s, heals %v, emits %d", describe(c.m), show(c.until), d.Action, d.Heals, len(d.Emit))
		}
	}
}

// TestEmittedAmongLater: a hash written as a whole among later fields is emitted as two mutations.
// The first removes the older fields, and the second writes the new ones.
func TestEmittedAmongLater(t *testing.T) {
	st := &Stored{Meta: event.Meta{Type: event.TypeHash, Version: at(9, 'a'), Generation: 7, Count: 3, ExpireAt: 50, ExpiryVersion: at(8, 'a')}, Exists: true}
	row := func(sub string, v event.Version) Element {
		return Element{Sub: []byte(sub), Version: v, Exists: true, Value: []byte("here")}
	}
	st.All = []Element{row("later", at(9, 'a')), row("older", at(3, 'a')), row("again", at(4, 'a'))}
	m := writes(event.OpHSet, at(5, 'z'), never)
	m.Whole, m.Floor, m.ExpiryVersion, m.Count = true, m.Version, m.Version, 3
	m.Elements = []event.Element{{Sub: []byte("again")}, {Sub: []byte("later")}, {Sub: []byte("gone")}}
	st.Elements = []Element{st.All[2], st.All[0], {Sub: []byte("gone"), Version: at(8, 'a')}}
	var d Decision
	Decide(&d, &Env{Names: names, Policy: PolicyDefault, Generation: 8}, st, m)
	got := []string{}
	for i := range d.Emit {
		got = append(got, describe(&d.Emit[i]))
	}
	want := []string{
		"hdel v5z prev9a floor5z x50/8a n2 older=",
		"hset v5z prev9a floor5z x50/8a n2 again=",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("emits %q, want %q", got, want)
	}
	if o := d.Outcomes[0]; o.Action != Overwrite || o.Reason != Partly || o.Removed != 2 {
		t.Errorf("outcome %+v", o)
	}
}

// TestOverExpired: a write into a key whose content had expired at its origin isn't merged with the
// same content here, which hasn't expired.
func TestOverExpired(t *testing.T) {
	st := holds(event.TypeHash, at(3, 'z'), never, never, false)
	m := writes(event.OpHSet, at(5, 'z'), never)
	m.Prev, m.ExpiryVersion = at(3, 'z'), m.Version
	m.Before = event.Before{Exists: true, Type: event.TypeHash, ExpireAt: 1, Generation: 6}
	var d Decision
	Decide(&d, &Env{Names: names, Policy: PolicyDefault, Generation: 8}, st, m)
	if d.Action != Apply || len(d.Emit) != 1 || !d.Emit[0].Whole || d.Emit[0].Floor != m.Version || d.Emit[0].Count != 1 {
		t.Errorf("%s, emits %+v", d.Action, d.Emit)
	}
}

// shaped returns a mutation with a combination of properties, including impossible ones.
func shaped(op event.Op, v, prev event.Version, shape int) *event.Mutation {
	m := writes(op, v, prev)
	m.Whole = shape&1 != 0 && op.OnElements()
	if shape&2 != 0 || m.Whole || op == event.OpSet {
		m.Floor, m.ExpiryVersion = v, v
	}
	if shape&4 != 0 {
		m.Elements = nil
	}
	return m
}

func decideTwice(t *testing.T, st *Stored, m *event.Mutation, policy Policy) {
	t.Helper()
	var d, again Decision
	env := &Env{Names: names, Policy: policy, Generation: 8, Watermark: 4, Self: at(1, 'a').Cluster}
	env.Reached = func(event.ClusterNumber) int64 { return 4 }
	Decide(&d, env, st, m)
	Decide(&again, env, st, m)
	if d.Action < AlreadyApplied || d.Action > Wait || !slices.Equal(d.Outcomes, again.Outcomes) || len(d.Emit) != len(again.Emit) {
		t.Fatalf("%s against %+v: %+v, then %+v", describe(m), st, d, again)
	}
	if d.Action == Wait && len(d.Emit) > 0 {
		t.Fatalf("%s against %+v waits, and emits %s", describe(m), st, describe(&d.Emit[0]))
	}
}

// TestTotal: every mutation gets a decision, and the same one again. A mutation that waits emits
// nothing.
//
//zankv:test system
func TestTotal(t *testing.T) {
	versions := []event.Version{never, at(3, 'a'), at(5, 'a'), at(5, 'z'), at(7, 'm')}
	states := []*Stored{{}}
	for _, v := range versions[1:] {
		states = append(states, removed(v), text(v))
		for _, floor := range versions[:3] {
			for typ := event.TypeHash; typ <= event.TypeBitmap; typ++ {
				states = append(states, holds(typ, v, floor, v, true), holds(typ, v, floor, v, false))
			}
		}
	}
	decided := 0
	for op := event.Op(0); op <= event.OpBits+1; op++ {
		for _, v := range versions[1:] {
			for _, prev := range versions {
				for shape := range 8 {
					m := shaped(op, v, prev, shape)
					for _, st := range states {
						decideTwice(t, st, m, PolicyDefault)
						decideTwice(t, st, m, PolicyElement)
						decided += 2
					}
				}
			}
		}
	}
	t.Logf("%d decisions", decided)
}

// TestTranslate: the source's cluster numbers become the target's, and unknown ids get the next
// number.
func TestTranslate(t *testing.T) {
	from, to := event.Names{"", "b", "new", "a"}, event.Names{"", "a", "b"}
	v := func(c event.ClusterNumber) event.Version { return event.Version{Time: 1, Cluster: c} }
	m := event.Mutation{Version: v(1), Prev: v(2), KeyVersion: v(3), Floor: v(1), ExpiryVersion: event.Version{}, Before: event.Before{Version: v(3)},
		Elements: []event.Element{{Prev: v(3)}, {Prev: v(2)}}, Origin: &event.Origin{Cluster: 2}}
	Translate(&m, from, &to)
	got := []event.ClusterNumber{m.Version.Cluster, m.Prev.Cluster, m.KeyVersion.Cluster, m.Floor.Cluster, m.ExpiryVersion.Cluster,
		m.Before.Version.Cluster, m.Elements[0].Prev.Cluster, m.Elements[1].Prev.Cluster, m.Origin.Cluster}
	if want := []event.ClusterNumber{2, 3, 1, 2, 0, 1, 1, 3, 3}; fmt.Sprint(got) != fmt.Sprint(want) || to.ID(3) != "new" {
		t.Errorf("numbers %v, want %v; 3 is %s", got, want, to.ID(3))
	}
}

// TestAllocates: deciding a mutation of one register allocates nothing.
func TestAllocates(t *testing.T) {
	var d Decision
	env := &Env{Names: names, Policy: PolicyDefault, Generation: 8}
	st, m := holds(event.TypeHash, at(9, 'a'), never, at(3, 'z'), true), writes(event.OpHSet, at(5, 'z'), at(3, 'z'))
	if n := testing.AllocsPerRun(100, func() { Decide(&d, env, st, m) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkDecide(b *testing.B) {
	env := &Env{Names: names, Policy: PolicyDefault, Generation: 8}
	for name, c := range map[string]struct {
		st *Stored
		m  *event.Mutation
	}{
		"set":  {text(at(3, 'z')), set(at(5, 'z'), at(3, 'z'))},
		"hset": {holds(event.TypeHash, at(9, 'a'), never, at(3, 'z'), true), writes(event.OpHSet, at(5, 'z'), at(3, 'z'))},
	} {
		b.Run(name, func(b *testing.B) {
			var d Decision
			b.ReportAllocs()
			for b.Loop() {
				Decide(&d, env, c.st, c.m)
			}
		})
	}
}

// TestStringOverBitmap: APPEND and its like turn a bitmap into a string, here as at the origin. Bits
// that were set later stay.
func TestStringOverBitmap(t *testing.T) {
	env := &Env{Names: names, Policy: PolicyDefault, Generation: 8}
	segment := func(n byte, v event.Version) Element {
		return Element{Sub: []byte{0, 0, 0, n}, Value: []byte("here"), Version: v, Exists: true}
	}
	m := set(at(5, 'z'), at(3, 'z'))
	m.Op, m.Floor, m.ExpiryVersion, m.Value = event.OpValue, event.Version{}, event.Version{}, bytes.Repeat([]byte("v"), 2*event.SegmentBytes)
	for name, c := range map[string]struct {
		later event.Version
		want  string
	}{
		"the same bitmap": {at(3, 'z'), "apply: setvalue"},
		"older bits":      {at(4, 'a'), "overwrite: setvalue"},
		"later bits":      {at(6, 'a'), "overwrite: setbits"},
	} {
		st := &Stored{Exists: true, Meta: event.Meta{Type: event.TypeBitmap, Version: c.later, Generation: 7, Count: 5000}}
		st.All = []Element{segment(0, at(3, 'z')), segment(1, c.later)}
		var d Decision
		if Decide(&d, env, st, m); len(d.Emit) != 1 || fmt.Sprintf("%s: %s", d.Action, d.Emit[0].Op) != c.want {
			t.Errorf("%s: %s, emits %+v", name, d.Action, d.Emit)
			continue
		}
		if e := &d.Emit[0]; e.Op == event.OpBits && (len(e.Elements) != 1 || e.Elements[0].Sub[3] != 0 || e.Count != 2*event.SegmentBytes) {
			t.Errorf("%s: emits %+v", name, e)
		}
	}
}
