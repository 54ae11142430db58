package command

import (
	"slices"
	"strings"
)

// replyKeys answers COMMAND GETKEYS, or GETKEYSANDFLAGS, for the command line args.
func replyKeys(r *Reply, args [][]byte, flags bool) {
	keys, problem := keysOfLine(args)
	if problem != "" {
		r.Error(problem)
		return
	}
	s := ResolveName(args)
	r.Array(len(keys))
	for _, i := range keys {
		if !flags {
			r.Bulk(args[i])
			continue
		}
		r.Array(2)
		r.Bulk(args[i])
		replyWords(r, s.accessOf(i, args))
	}
}

// ResolveName finds the command or subcommand that a command line names, or returns nil.
func ResolveName(args [][]byte) *Spec {
	s, _ := LookupStale(args[0])
	if s != nil && len(s.Subcommands) > 0 && len(args) > 1 {
		s = s.Subcommand(args[1])
	}
	return s
}

// keysOfLine returns the indexes of the keys in a command line. problem is the error to reply, or
// "".
func keysOfLine(args [][]byte) (keys []int, problem string) {
	s := ResolveName(args)
	switch {
	case s == nil:
		return nil, ErrKeysCommand
	case s.FirstKey == 0 && !s.movable(), s.KeyAccess == channelAccess:
		return nil, ErrKeysNone
	case !s.arityFits(len(args)):
		return nil, ErrKeysArity
	}
	keys = s.KeyPositions(nil, args)
	if len(keys) == 0 && s.Flags&NoMandatoryKeys != 0 {
		return nil, ""
	}
	if len(keys) == 0 || !s.numKeysFit(args) {
		return nil, ErrKeysArgs
	}
	return keys, ""
}

// numKeysFit reports whether the argument with the number of keys, if the command has one, is valid
// and fits the number of arguments.
func (s *Spec) numKeysFit(args [][]byte) bool {
	_, _, step := s.CountedKeys(args)
	return s.NumKeys == 0 || step > 0
}

// accessOf returns the access flags for the key at index at.
func (s *Spec) accessOf(at int, args [][]byte) string {
	if s.AccessFor != nil {
		return s.AccessFor(args)
	}
	specs := s.keySpecsOf()
	for i := range specs {
		if specs[i].covers(at, args, s.keyStep()) {
			return specs[i].Access
		}
	}
	return specs[len(specs)-1].Access // SORT's STORE
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(a []byte) bool { return equalFold(a, word) })
}

// covers reports whether the argument at index at is a key of this specification.
func (k *KeySpec) covers(at int, args [][]byte, step int) bool {
	first := k.Index
	switch {
	case k.Unknown:
		return false
	case k.Keyword != "":
		if first = findWord(args, k.From, strings.ToLower(k.Keyword)); first < 0 {
			return false
		}
		first++
	case k.NumKeys:
		n, ok := ParseInt(args[k.Index])
		behind := at - k.Index - 1
		return ok && behind >= 0 && behind%step == 0 && int64(behind/step) < n
	}
	last := first + k.Last
	if k.Last < 0 {
		last = len(args) + k.Last
	}
	if k.Limit > 1 {
		last = first + (len(args)-first)/k.Limit - 1
	}
	return at >= first && at <= last && (at-first)%step == 0
}

func findWord(args [][]byte, from int, word string) int {
	for i := from; i < len(args); i++ {
		if equalFold(args[i], word) {
			return i
		}
	}
	return -1
}
