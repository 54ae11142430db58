package command

// KeySpec is a key specification of COMMAND INFO: a rule that finds keys in the arguments. The
// search begins at an index or after a keyword. From there the keys are a range, or a number of
// keys follows. Either part may also be unknown.
type KeySpec struct {
	// Access are the flags, such as "RW access update".
	Access, Notes string
	// Index is that of the first key, or of the argument with the number of keys.
	Index int
	// Keyword replaces Index. The search for it begins at From.
	Keyword string
	From    int
	// Last is the last key of a range, relative to the first, or to the end if negative. Limit
	// divides the remaining arguments.
	Last, Limit int
	// NumKeys says that the argument at Index is the number of keys that follow.
	NumKeys bool
	Unknown bool
}

const (
	readAccess  = "RO access"
	storeAccess = "OW update"
	popAccess   = "RW access delete"
)

// keySpecsOf returns the key specifications of a command.
func (s *Spec) keySpecsOf() []KeySpec {
	switch {
	case s.KeySpecs != nil:
		return s.KeySpecs
	case s.NumKeys != 0:
		return []KeySpec{{Access: s.KeyAccess, Index: s.NumKeys, NumKeys: true}}
	case s.FirstKey == 0:
		return nil
	}
	last := s.LastKey
	if last > 0 {
		last -= s.FirstKey
	}
	return []KeySpec{{Access: s.KeyAccess, Notes: s.KeyNotes, Index: s.FirstKey, Last: last}}
}

func (s *Spec) replyKeySpecs(r *Reply) {
	specs := s.keySpecsOf()
	r.Set(len(specs))
	for i := range specs {
		specs[i].reply(r, s.keyStep())
	}
}

func (k *KeySpec) reply(r *Reply, step int) {
	if k.Notes != "" {
		r.Map(4)
		r.BulkString("notes")
		r.BulkString(k.Notes)
	} else {
		r.Map(3)
	}
	r.BulkString("flags")
	replyWords(r, k.Access)
	r.BulkString("begin_search")
	k.replyBegin(r)
	r.BulkString("find_keys")
	k.replyFind(r, step)
}

func (k *KeySpec) replyBegin(r *Reply) {
	switch {
	case k.Unknown:
		replyUnknown(r)
	case k.Keyword != "":
		replyTyped(r, "keyword", 2)
		r.BulkString("keyword")
		r.BulkString(k.Keyword)
		r.BulkString("startfrom")
		r.Int(int64(k.From))
	default:
		replyTyped(r, "index", 1)
		r.BulkString("index")
		r.Int(int64(k.Index))
	}
}

func (k *KeySpec) replyFind(r *Reply, step int) {
	switch {
	case k.Unknown:
		replyUnknown(r)
	case k.NumKeys:
		replyTyped(r, "keynum", 3)
		replyNumbers(r, "keynumidx", 0, "firstkey", 1, "keystep", step)
	default:
		replyTyped(r, "range", 3)
		replyNumbers(r, "lastkey", k.Last, "keystep", step, "limit", k.Limit)
	}
}

func replyUnknown(r *Reply) { replyTyped(r, "unknown", 0) }

// replyTyped starts a map with a type and the given number of properties.
func replyTyped(r *Reply, kind string, properties int) {
	r.Map(2)
	r.BulkString("type")
	r.BulkString(kind)
	r.BulkString("spec")
	r.Map(properties)
}

func replyNumbers(r *Reply, a string, x int, b string, y int, c string, z int) {
	r.BulkString(a)
	r.Int(int64(x))
	r.BulkString(b)
	r.Int(int64(y))
	r.BulkString(c)
	r.Int(int64(z))
}
