package command

import (
	"errors"
	"math"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// dumps are the commands that exchange serialised values with Redis.
var dumps = []*Spec{
	{Name: "dump", Syntax: "key",
		Arity: 2, Flags: ReadOnly | ManyRows, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDump, Categories: []string{"keyspace"},
		Tips: []string{"nondeterministic_output"}, KeyAccess: "RO access",
		Summary: "Returns a key's value in Redis's serialised form.", Since: "2.6.0", Group: "generic", Complexity: "O(N), N being the size of the value"},
	{Name: "restore", Syntax: "key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME seconds@5.0.0] [FREQ frequency@5.0.0]",
		Effect:   ReplacesKey | CopiesKey,
		Notifies: keyevent.Naming{Change: "restore", Class: keyevent.Generic, Replaces: true},
		Arity:    -4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runRestore, Categories: []string{"keyspace", "dangerous"},
		WholeKey: true, KeyAccess: "OW update", Summary: "Makes a key of a value in Redis's serialised form.", Since: "2.6.0", Group: "generic", Complexity: "O(N log N), N being the number of elements"},
}

func runDump(c *Context) error {
	key := c.Args[1]
	r, err := c.look(key)
	if err != nil || !r.live {
		c.Reply.Null()
		return err
	}
	if r.Type == event.TypeString || r.Type == event.TypeBitmap {
		if r, _, err = c.lookString(key); err != nil {
			return err
		}
		w := rdb.Begin(nil, event.TypeString, 1)
		w.String(r.Value)
		c.Reply.Bulk(w.End())
		return nil
	}
	if r.Type == event.TypeStream {
		return c.dumpStream(key)
	}
	if r.Type == event.TypeJSON {
		w := rdb.Begin(nil, r.Type, 1)
		w.Value(r.Type, r.Value)
		c.Reply.Bulk(w.End())
		return nil
	}
	meta, limit := r.Meta, c.limits().Event
	w := rdb.Begin(nil, meta.Type, meta.Count)
	if meta.FieldsExpire() {
		if w, err = c.beginFields(key, &meta); err != nil {
			return err
		}
	}
	err = c.View.Elements(key, &meta, Range{}, func(sub []byte, e *Element) bool {
		had := w.Len()
		if meta.Type == event.TypeList {
			w.String(e.Value)
		} else {
			w.Item(meta.Type, sub, e.Value, e.Score)
		}
		return w.Len() <= limit && c.Reply.Hold(w.Len()-had)
	})
	switch {
	case err != nil:
	case w.Len() > limit:
		c.Reply.Error(errDumpLarge)
	default:
		c.Reply.Bulk(w.End())
	}
	return err
}

// beginFields begins the payload of a hash whose fields may expire. The form follows from the content, so that
// equal hashes have equal payloads.
func (c *Context) beginFields(key []byte, m *event.Meta) (w *rdb.Writer, err error) {
	w = rdb.Begin(nil, m.Type, m.Count)
	err = c.View.Elements(key, m, Range{}, func(_ []byte, e *Element) bool {
		if e.Score != 0 {
			w = rdb.BeginFields(nil, m.Count)
		}
		return e.Score == 0
	})
	return w, err
}

// errDumpLarge is the error for a value that RESTORE couldn't take.
const errDumpLarge = "ERR the serialised value is larger than one event may be (max_event_bytes)"

// Redis's error texts of RESTORE.
const (
	errRestoreTTL      = "ERR Invalid TTL value, must be >= 0"
	errRestoreIdle     = "ERR Invalid IDLETIME value, must be >= 0"
	errRestoreFreq     = "ERR Invalid FREQ value, must be >= 0 and <= 255"
	errRestoreBusy     = "BUSYKEY Target key name already exists."
	errRestoreChecksum = "ERR DUMP payload version or checksum are wrong"
	errRestoreFormat   = "ERR Bad data format"
)

// restoreOptions are the options of RESTORE. Those for Redis's eviction are validated, but have no
// effect.
type restoreOptions struct{ replace, absolute, idle, freq bool }

func (c *Context) restoreOptions() (o restoreOptions, ok bool) {
	args := c.Args
	for i := 4; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case equalFold(args[i], "replace"):
			o.replace = true
		case equalFold(args[i], "absttl"):
			o.absolute = true
		case equalFold(args[i], "idletime") && more && !o.freq:
			i++
			o.idle = true
			if n, ok := c.intArg(i); !ok || n < 0 {
				return o, c.refuse(ok, errRestoreIdle)
			}
		case equalFold(args[i], "freq") && more && !o.idle:
			i++
			o.freq = true
			if n, ok := c.intArg(i); !ok || n < 0 || n > 255 {
				return o, c.refuse(ok, errRestoreFreq)
			}
		default:
			c.Reply.Error(ErrSyntax)
			return o, false
		}
	}
	return o, true
}

// refuse replies an error, unless one was replied already (silent is false). It always returns
// false.
func (c *Context) refuse(silent bool, text string) bool {
	if silent {
		c.Reply.Error(text)
	}
	return false
}

func runRestore(c *Context) error {
	o, ok := c.restoreOptions()
	if !ok {
		return nil
	}
	key := c.Args[1]
	r, err := c.look(key)
	if err != nil {
		return err
	}
	part := rdb.Continues(c.Args[3])
	if r.live && !o.replace && !part {
		c.Reply.Error(errRestoreBusy)
		return nil
	}
	ttl, ok := c.intArg(2)
	if !ok {
		return nil
	}
	if ttl < 0 || !o.absolute && ttl > math.MaxInt64-c.Now {
		c.Reply.Error(errRestoreTTL)
		return nil
	}
	if part {
		return c.restorePart(key, r, c.Args[3])
	}
	w, _, problem := c.restored(c.Args[3])
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if ttl != 0 && !o.absolute {
		ttl += c.Now
	}
	c.Reply.OK()
	if ttl == 0 || ttl > c.expiredUntil() {
		c.emitWhole(key, r, &w, ttl)
	} else if r.live { // the key in the payload has already expired
		c.emitDel(key, r)
	}
	return nil
}

// restored decodes a payload. before is the number of rows that it continues. problem is the error to
// reply, or "".
func (c *Context) restored(payload []byte) (w whole, before uint64, problem string) {
	v, err := rdb.Decode(payload, c.limits().Event)
	unknown, isType := errors.AsType[*rdb.TypeError](err)
	switch {
	case isType:
		return w, 0, errRestoreFormat + ": " + unknown.Error()
	case errors.Is(err, rdb.ErrChecksum):
		return w, 0, errRestoreChecksum
	case errors.Is(err, rdb.ErrTooLarge):
		return w, 0, ErrTooLarge
	case err != nil:
		return w, 0, errRestoreFormat
	}
	if v.Type == event.TypeStream {
		if v.Rows != nil {
			before = v.Rows.Before
		}
		w, problem = c.restoredStream(&v)
		return w, before, problem
	}
	w.Type, w.Value, w.Count = v.Type, v.String, uint64(len(v.Items))
	if problem = c.restoredFits(&v); problem != "" {
		return w, 0, problem
	}
	if v.Type == event.TypeJSON {
		if !c.JSON {
			return w, 0, formatsOff(c.Spec.Name)
		}
		if w.Value, err = jsondoc.Parse(nil, v.String); err != nil {
			return w, 0, errRestoreFormat
		}
		return w, 0, ""
	}
	if v.Type == event.TypeList {
		w.items = make([][]byte, len(v.Items))
		for i, item := range v.Items {
			w.items[i] = item.Name
		}
		return w, 0, ""
	}
	w.elements = make([]event.Element, len(v.Items))
	for i, item := range v.Items {
		if w.elements[i] = (event.Element{Sub: item.Name, Value: item.Value, Score: item.Score}); v.Type == event.TypeHash && item.Score != 0 && !c.FieldExpiry {
			return w, 0, formatsOff(c.Spec.Name)
		}
	}
	return w, 0, ""
}

// restoredFits applies the limits for arguments to the content of a payload.
func (c *Context) restoredFits(v *rdb.Value) (problem string) {
	limits := c.limits()
	if len(v.String) > limits.Value {
		return ErrValueSize
	}
	most := limits.SubKey
	if v.Type == event.TypeList {
		most = limits.Value
	}
	size := 0
	for i := range v.Items {
		if len(v.Items[i].Name) > most {
			return ErrSubKeySize
		}
		if len(v.Items[i].Value) > limits.Value {
			return ErrValueSize
		}
		if size += len(v.Items[i].Name) + len(v.Items[i].Value) + elementOverhead; size > limits.Event {
			return ErrTooLarge
		}
	}
	return ""
}
