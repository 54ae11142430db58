package command

import "github.com/zankv/zankv/cluster/command/keyevent"

// hyperLogLogs are the commands that estimate the number of distinct elements.
//
// A HyperLogLog is a string in Redis's own format, so that GET, SET, DUMP and RESTORE can move it
// from and to Redis. PFCOUNT only reads. Redis instead caches the count of a single key in the
// string, for the next PFCOUNT of that key.
var hyperLogLogs = []*Spec{
	{Name: "pfadd", Syntax: "key [element...]",
		Arity: -2, Flags: Write | DenyOOM | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runPFAdd,
		Notifies:  keyevent.Naming{Change: "pfadd"},
		KeyAccess: "RW insert", Summary: "Adds elements to a HyperLogLog, which it makes if need be.", Since: "2.8.9", Group: "hyperloglog", Complexity: "O(1) for each element"},
	{Name: "pfcount", Syntax: "key...",
		Arity: -2, Flags: ReadOnly, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: runPFCount,
		KeyAccess: "RW access", KeyNotes: "RW because it may change the internal representation of the key, and propagate to replicas",
		Summary: "Estimates how many distinct elements one or several HyperLogLogs have seen.", Since: "2.8.9", Group: "hyperloglog", Complexity: "O(1) for one key, O(N) for N keys, with a large constant"},
	{Name: "pfmerge", Syntax: "destkey sourcekey...",
		Arity: -2, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Run: runPFMerge,
		Notifies: keyevent.Naming{Change: "pfadd"},
		KeySpecs: []KeySpec{{Access: "RW access insert", Index: 1}, {Access: readAccess, Index: 2, Last: -1}},
		Summary:  "Merges HyperLogLogs into one.", Since: "2.8.9", Group: "hyperloglog", Complexity: "O(N), N being the number of keys, with a large constant"},
}

// Redis's error texts of the HyperLogLog commands.
const (
	ErrNotSketch     = "WRONGTYPE Key is not a valid HyperLogLog string value."
	ErrCorruptSketch = "INVALIDOBJ Corrupted HLL object detected"
)

// lookSketch is lookString for a HyperLogLog. If an existing key holds something else, it replies
// an error and ok is false. The sketch is borrowed like r.Value, and nil if the key is absent.
func (c *Context) lookSketch(key []byte) (r *row, s sketch, ok bool, err error) {
	r, ok, err = c.lookString(key)
	if !ok || !r.live {
		return r, nil, ok, err
	}
	s = sketch(r.Value)
	if !s.valid() {
		c.Reply.Error(ErrNotSketch)
		return r, nil, false, nil
	}
	return r, s, true, nil
}

func runPFAdd(c *Context) error {
	key, elements := c.Args[1], c.Args[2:]
	if len(elements) > c.limits().PFAdd {
		c.Reply.Error(batchError(len(elements), c.limits().PFAdd, "max_pfadd"))
		return nil
	}
	r, old, ok, err := c.lookSketch(key)
	if !ok {
		return err
	}
	updated := old == nil
	s := c.editSketch(old)
	for _, e := range elements {
		index, count := sketchRegister(e)
		changed, ok := s.set(index, count)
		if !ok {
			c.Reply.Error(ErrCorruptSketch)
			return nil
		}
		updated = updated || changed
	}
	if !updated {
		c.Reply.Int(0)
		return nil
	}
	c.Reply.Int(1)
	s.invalidate()
	c.saveSketch(key, s, r)
	return nil
}

// editSketch copies a sketch to scratch memory, where it can be changed. nil gives an empty sketch.
func (c *Context) editSketch(old sketch) sketch {
	if old == nil {
		return appendEmptySketch(c.text[:0])
	}
	return append(c.text[:0], old...)
}

func (c *Context) saveSketch(key []byte, s sketch, r *row) {
	c.text = s
	c.emitValue(key, s, r)
}

func runPFCount(c *Context) error {
	keys := c.Args[1:]
	if len(keys) > 1 {
		max, _, ok, err := c.mergeSketches(keys)
		if ok {
			c.Reply.Int(int64(max.histogram().estimate()))
		}
		return err
	}
	_, s, ok, err := c.lookSketch(keys[0])
	if !ok {
		return err
	}
	if s == nil {
		c.Reply.Int(0)
		return nil
	}
	n, ok := s.count()
	if !ok {
		c.Reply.Error(ErrCorruptSketch)
		return nil
	}
	c.Reply.Int(int64(n))
	return nil
}

// mergeSketches returns the maximum of each register over several sketches. dense says that one of
// them is dense. If a key isn't a sketch, it replies an error and ok is false.
func (c *Context) mergeSketches(keys [][]byte) (max *registers, dense, ok bool, err error) {
	max = new(registers)
	for _, key := range keys {
		_, s, ok, err := c.lookSketch(key)
		if !ok {
			return nil, false, false, err
		}
		if s == nil {
			continue
		}
		dense = dense || s.dense()
		if !max.merge(s) {
			c.Reply.Error(ErrCorruptSketch)
			return nil, false, false, nil
		}
	}
	return max, dense, true, nil
}

func runPFMerge(c *Context) error {
	key := c.Args[1]
	max, dense, ok, err := c.mergeSketches(c.Args[1:])
	if !ok {
		return err
	}
	r, old, ok, err := c.lookSketch(key)
	if !ok {
		return err
	}
	s := c.editSketch(old)
	if dense {
		if ok = s.toDense(); !ok {
			c.Reply.Error(ErrCorruptSketch)
			return nil
		}
	}
	for index, count := range max {
		if count == 0 {
			continue
		}
		if _, ok := s.set(index, count); !ok {
			c.Reply.Error(ErrCorruptSketch)
			return nil
		}
	}
	s.invalidate()
	c.Reply.OK()
	c.saveSketch(key, s, r)
	return nil
}
