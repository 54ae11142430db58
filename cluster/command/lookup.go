package command

import "strconv"

// maxName is longer than every command's name.
const maxName = 32

// families are all commands. Each family has a file of its own.
var families = [][]*Spec{
	stringReads, stringWrites, stringConditions, counters, bitmaps, hyperLogLogs,
	hashes, lists, sets, zsets, geos,
	jsons, generics, expiries, keyOperations, objects, dumps, sorts, typed,
	scripts, functions, keyspaces, scans, tableScans, indexes, streams, waits, transactions, connections, pubsubs, servers, operations,
}

// table holds every command by its name in lower case. It never changes after initialization.
var table = byName(families)

// names lists the table's commands in the order of their families.
var names = order(families)

func byName(families [][]*Spec) map[string]*Spec {
	t := make(map[string]*Spec)
	for _, family := range families {
		for _, s := range family {
			t[s.Name] = s
		}
	}
	return t
}

func order(families [][]*Spec) []*Spec {
	var all []*Spec
	for _, family := range families {
		all = append(all, family...)
	}
	return all
}

// All lists every command. Subcommands are within their container command. The slice and the specs
// are shared: don't change them.
func All() []*Spec { return names }

// Lookup finds a command by name, in any case, or returns nil. It doesn't allocate. For a container
// command, Spec.Subcommand finds the subcommand.
func Lookup(name []byte) *Spec {
	if len(name) > maxName {
		return nil
	}
	var buf [maxName]byte
	for i, b := range name {
		buf[i] = lower(b)
	}
	return table[string(buf[:len(name)])]
}

const stalePrefix = "stale."

// LookupStale is Lookup for connections that know ZanKV's prefix "stale.". For "stale.get" it
// returns GET's spec and stale = true, which lets any replica answer. The prefix works only for
// commands that read keys. Commands whose own name begins with the prefix ("stale.getversion") are
// stale too.
func LookupStale(name []byte) (s *Spec, stale bool) {
	s = Lookup(name)
	if len(name) <= len(stalePrefix) || !equalFold(name[:len(stalePrefix)], stalePrefix) {
		return s, false
	}
	if s != nil {
		return s, true
	}
	s = Lookup(name[len(stalePrefix):])
	if s == nil || s.Flags&ReadOnly == 0 || s.Scope != ScopeKeys {
		return nil, false
	}
	return s, true
}

// Subcommand finds a container command's subcommand, or returns nil. It doesn't allocate.
func (s *Spec) Subcommand(name []byte) *Spec {
	for _, sub := range s.Subcommands {
		if equalFold(name, sub.Name[len(s.Name)+1:]) {
			return sub
		}
	}
	return nil
}

// Resolve finds the command for a whole command line and checks the arguments (Spec.Check). args[0]
// is the name. If problem isn't empty, it is the error to reply, and s is nil.
func Resolve(args [][]byte, limits *Limits) (s *Spec, stale bool, problem string) {
	s, stale = LookupStale(args[0])
	if s == nil {
		return nil, false, unknownCommand(args)
	}
	if len(s.Subcommands) > 0 && len(args) > 1 {
		if s = s.Subcommand(args[1]); s == nil {
			return nil, false, unknownSubcommand(args[0], args[1])
		}
	}
	if problem = s.Check(args, limits); problem != "" {
		return nil, false, problem
	}
	return s.variant(args), stale, ""
}

// arityFits reports whether s accepts n arguments, including the name.
func (s *Spec) arityFits(n int) bool {
	if s.Arity > 0 {
		return n == s.Arity
	}
	return n >= -s.Arity
}

// Check validates everything that needs no state: the number of arguments and ZanKV's limits. It
// returns the error to reply, or "". It doesn't allocate if the arguments are valid. Call it before
// a command is split over partitions: it ensures that each key comes with its other arguments
// (MSET's are pairs).
func (s *Spec) Check(args [][]byte, limits *Limits) string {
	if !s.arityFits(len(args)) || s.KeyStep > 1 && (len(args)-s.FirstKey)%s.KeyStep != 0 {
		return arityError(s.Name)
	}
	if s.Scope == ScopeConnection {
		return ""
	}
	most, problem := limits.Value, ErrValueSize
	if s.WholeKey {
		most, problem = limits.Event, ErrTooLarge
	}
	for _, arg := range args[1:] {
		if len(arg) > most {
			return problem
		}
	}
	if s.movable() {
		return s.checkMovable(args, limits)
	}
	first, last, step := s.Keys(args)
	if step == 0 {
		return ""
	}
	if (last-first)/step >= limits.Batch {
		return limits.BatchError((last-first)/step + 1)
	}
	for i := first; i <= last; i += step {
		if len(args[i]) > limits.Key {
			return ErrKeySize
		}
	}
	return ""
}

func (s *Spec) checkMovable(args [][]byte, limits *Limits) string {
	keys := s.KeyPositions(nil, args)
	if len(keys) > limits.Batch {
		return limits.BatchError(len(keys))
	}
	for _, i := range keys {
		if len(args[i]) > limits.Key {
			return ErrKeySize
		}
	}
	return ""
}

// Keys returns the keys that FirstKey, LastKey and KeyStep describe: args[first], args[first+step]
// and so on, up to and including args[last]. step is 0 if there are none. KeyPositions returns all
// keys, including those that Keys misses.
func (s *Spec) Keys(args [][]byte) (first, last, step int) {
	if s.FirstKey == 0 || s.FirstKey >= len(args) {
		return 0, 0, 0
	}
	last = s.LastKey
	if last < 0 {
		last += len(args)
	}
	return s.FirstKey, min(last, len(args)-1), s.KeyStep
}

// CountedKeys is Keys for the keys that NumKeys counts. step is 0 if their number is invalid or
// exceeds the arguments.
func (s *Spec) CountedKeys(args [][]byte) (first, last, step int) {
	if s.NumKeys == 0 || s.NumKeys >= len(args) {
		return 0, 0, 0
	}
	first, step = s.NumKeys+1, s.keyStep()
	n, ok := ParseInt(args[s.NumKeys])
	if !ok || n <= 0 || n > int64((len(args)-first)/step) {
		return 0, 0, 0
	}
	return first, first + (int(n)-1)*step, step
}

// keyStep returns the distance between two keys in the arguments.
func (s *Spec) keyStep() int { return max(s.KeyStep, s.NumKeysStep, 1) }

// movable reports whether the command may have keys that Keys doesn't return.
func (s *Spec) movable() bool { return s.NumKeys != 0 || s.MoreKeys != nil }

// KeyPositions appends the indexes of all keys in args to dst. If the argument with the number of
// keys is invalid or exceeds the number of arguments, it adds no keys. The command itself refuses
// such arguments.
func (s *Spec) KeyPositions(dst []int, args [][]byte) []int {
	if first, last, step := s.Keys(args); step > 0 {
		for i := first; i <= last; i += step {
			dst = append(dst, i)
		}
	}
	if first, last, step := s.CountedKeys(args); step > 0 {
		for i := first; i <= last; i += step {
			dst = append(dst, i)
		}
	}
	if s.MoreKeys != nil {
		dst = s.MoreKeys(dst, args)
	}
	return dst
}

// WithKeys returns a command line with only some of its keys, which at names by their indexes, in
// ascending order. The command's keys must follow each other, as those of BLPOP, BZMPOP and XREAD do.
func (s *Spec) WithKeys(args [][]byte, at ...int) [][]byte {
	first, n := s.keyRun(args)
	behind := first + n
	line := append(make([][]byte, 0, first+2*len(at)+3), args[:first]...) // with ids, or with a pop's options
	if s.NumKeys != 0 {
		line[s.NumKeys] = strconv.AppendInt(nil, int64(len(at)), 10)
	}
	for _, i := range at {
		line = append(line, args[i])
	}
	if s.Group != "stream" {
		return append(line, args[behind:]...)
	}
	for _, i := range at { // each key has its id
		line = append(line, args[i+n])
	}
	return append(line, args[behind+n:]...) // a mistake, for the command to find
}

// keyRun returns the first key and the number of keys for WithKeys. A pop over several partitions calls
// it for nearly each key, so it must not list them.
func (s *Spec) keyRun(args [][]byte) (first, n int) {
	switch {
	case s.MoreKeys != nil:
		all := s.KeyPositions(nil, args)
		return all[0], len(all)
	case s.NumKeys != 0:
		count, _ := ParseInt(args[s.NumKeys])
		return s.NumKeys + 1, int(count)
	}
	first, last, _ := s.Keys(args)
	return first, last - first + 1
}

func lower(b byte) byte {
	if 'A' <= b && b <= 'Z' {
		return b + ('a' - 'A')
	}
	return b
}

func upper(b byte) byte {
	if 'a' <= b && b <= 'z' {
		return b - ('a' - 'A')
	}
	return b
}

// equalFold compares b with a word in lower case, ignoring case as C's strcasecmp does in the C
// locale.
func equalFold(b []byte, word string) bool {
	if len(b) != len(word) {
		return false
	}
	for i, c := range b {
		if lower(c) != word[i] {
			return false
		}
	}
	return true
}
