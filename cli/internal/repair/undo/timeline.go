package undo

import (
	"bytes"
	"cmp"
	"maps"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
)

// maxKeyBytes bounds a key in memory, and its line in the plan.
const maxKeyBytes = limits.DefaultEvent

// timeline replays the changes of a key.
type timeline struct {
	key []byte
	// is has all changes so far.
	is content
	// repair is nil while the key has no damage.
	repair *repair
	// changes counts the bad ones.
	changes uint64
	// held says why the key is left whatever its content, or is "".
	held  string
	doubt doubt
	// lost says why the content isn't followed, or is "". lostChanges is set if that hides a bad change.
	lost        string
	lostChanges bool
	added       int // bytes since the size was last measured
}

// newTimeline begins with an absent key, or in a truncated log with an unknown one.
func newTimeline(key []byte, truncated bool) *timeline {
	t := &timeline{key: bytes.Clone(key)}
	if truncated {
		t.is = unknownContent()
	}
	return t
}

func (t *timeline) holdMoved(c *change) {
	t.held = cmp.Or(t.held, "a later "+c.name()+" moved damaged data to another key")
}

// heldFor has the reasons for which a verdict leaves its key.
var heldFor = map[verdict]string{
	torn:   "the filters select only some keys of its transaction or command",
	copied: "a full sync brought a write of the window, so the log may lack the earlier value",
}

// suspect notes a change that may have read another key's damage. It is called before the change is made.
func (t *timeline) suspect(c *change) {
	t.doubt.why = cmp.Or(t.doubt.why, "a later "+c.name()+" may have read a damaged key")
	if t.doubt.raise(c, true); t.doubt.whole != nil {
		return
	}
	earlier := t.is
	if t.lost != "" {
		earlier = unknownContent()
	} else if t.repair != nil {
		earlier = t.repair.want
	}
	if earlier.body != nil {
		earlier.body = earlier.body.clone()
	}
	t.doubt.keepWhole(earlier)
}

func unknownContent() content { return content{kind: anyKind, body: &body{unknown: true}} }

func (t *timeline) apply(c *change) {
	if t.held = cmp.Or(t.held, heldFor[c.Verdict]); c.Verdict == suspect {
		t.suspect(c)
	}
	if t.lost != "" && (c.Verdict.damages() || !c.replaces()) {
		if c.Verdict.damages() {
			t.changes, t.lostChanges = t.changes+1, true
		}
		return
	}
	if t.lostChanges && c.moves() {
		t.holdMoved(c)
	}
	if t.lostChanges {
		t.doubt.raise(c, true)
		t.doubt.keepWhole(unknownContent())
	}
	t.lost, t.lostChanges = "", false
	if t.is.partial() && c.Op != event.OpRange {
		t.learn(c.Mutation)
	}
	t.expire(c)
	switch {
	case c.Op.ChangesExpiry() && !t.is.exists(): // another cluster has prolonged it
		t.lose("it had expired when the backup was made")
		t.apply(c)
	case c.Verdict.damages():
		t.damage(c)
	case t.repair == nil || c.Expires(): // the repair's fields expire by the clock
		t.is.apply(c.Mutation)
	default:
		if t.repair.carries(&t.is, c) {
			t.holdMoved(c)
		}
		if healed := t.repair.follow(&t.is, c); healed {
			t.repair = nil
		}
	}
	t.measure(c.Mutation)
}

// expire drops an expired content before a change. Its removal may be logged late, or never.
func (t *timeline) expire(c *change) {
	if t.is.expired(c.Now) && c.ExpireAt != t.is.expireAt && !c.Op.ChangesExpiry() {
		t.is = content{}
	}
	if r := t.repair; r != nil && !t.is.exists() && (!r.want.exists() || r.want.expired(c.Now)) {
		t.repair = nil
	}
}

// damage makes a bad change.
func (t *timeline) damage(c *change) {
	if c.Op == event.OpRange && !t.is.exists() {
		return
	}
	t.doubt.noteDamage(c)
	if t.changes++; t.repair == nil {
		t.repair = &repair{want: t.is, doubt: &t.doubt}
		t.repair.want.elements = maps.Clone(t.is.elements)
	}
	if c.Op.OnElements() && !divided(c.Type) && t.is.exists() && t.shared() {
		t.is.body = t.is.body.clone()
	}
	t.is.apply(c.Mutation)
}

// shared reports whether the key and its repair have one body.
func (t *timeline) shared() bool { return t.repair != nil && t.repair.want.body == t.is.body }

// learn takes from a logged mutation what it tells of the content before it.
func (t *timeline) learn(m *event.Mutation) {
	before := &m.Before
	if t.is.kind == anyKind {
		if t.is.kind, t.is.expireAt = kindOf(before.Type), before.ExpireAt; !before.Exists {
			t.is = content{}
			return
		}
	}
	switch {
	case m.Op.ChangesExpiry() && before.Type.OneValue() && !before.Stored:
		t.is.body.unknown = false
		t.is.body.fold.Apply(&event.Mutation{Op: event.OpSet, Type: before.Type, Value: before.Value})
	case divided(m.Type) && m.Type == t.is.kind && !m.Whole:
		for i := range m.Elements {
			if e := &m.Elements[i]; e.Exists {
				t.reveal(string(e.Sub), element{exists: true, unknown: m.Type == event.TypeHash, score: e.Was})
			}
		}
	}
}

// reveal adds an element of the unknown body, unless a change has shown it.
func (t *timeline) reveal(name string, e element) {
	if t.is.elements[name].exists {
		return
	}
	if t.is.set(name, e); t.shared() {
		t.repair.want.set(name, e)
	}
}

// complete fills an unknown body with the cluster's content, which no change since the log's beginning has written.
func (t *timeline) complete(present *content) {
	if !t.is.partial() || t.is.kind != present.kind {
		return
	}
	for name, e := range present.elements {
		t.reveal(name, e)
	}
	if t.is.body.unknown = false; present.body != nil {
		t.is.body.dump = present.body.dump
	}
}

// measure gives up a key that has grown too large.
func (t *timeline) measure(m *event.Mutation) {
	for i := range m.Elements {
		t.added += len(m.Elements[i].Sub) + len(m.Elements[i].Value) + elementBytes
	}
	if t.added < maxKeyBytes/4 {
		return
	}
	if t.added = 0; t.size() > maxKeyBytes {
		t.lose(tooLarge)
	}
}

func (t *timeline) size() int {
	if t.repair == nil {
		return t.is.size()
	}
	return max(t.is.size(), t.repair.want.size())
}

func (t *timeline) lose(why string) {
	t.lost, t.lostChanges, t.is, t.repair = why, t.repair != nil, content{}, nil
}
