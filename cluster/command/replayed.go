package command

import (
	"bytes"
	"fmt"
)

// ResolveReplayed is Resolve for a command in the replication stream of a Redis server. It finds only writes
// of keys, FLUSHDB, and changes of function libraries.
func ResolveReplayed(args [][]byte, limits *Limits) (s *Spec, problem string) {
	if s = Lookup(args[0]); s == nil {
		return nil, "ZanKV lacks this command"
	}
	library := s.Name == "function"
	if s, _, problem = Resolve(args, limits); problem != "" {
		return nil, problem
	}
	switch {
	case s.Flags&Scripted != 0 && !library:
		return nil, "a script may have another result here: let the source replicate its effects"
	case s.Run == nil, s.Flags&Write == 0, s.Scope != ScopeKeys && s.Name != "flushdb" && !library:
		return nil, "ZanKV can't run it on one partition of one database"
	}
	var few [4]int
	for _, i := range s.KeyPositions(few[:0], args) {
		if IsFeedKey(args[i]) {
			return nil, "the key is reserved for the change stream"
		}
	}
	return s, ""
}

// CantReplay describes a command of a replication stream by its name and key, with the reason for refusing it.
func CantReplay(args [][]byte, problem string) string {
	name, at := bytes.ToUpper(args[0][:min(len(args[0]), maxName)]), 1
	if s, _, _ := Resolve(args, &DefaultLimits); s != nil {
		at = append(s.KeyPositions(nil, args), at)[0]
	}
	if at >= len(args) {
		return fmt.Sprintf("%q can't be replayed: %s", name, problem)
	}
	return fmt.Sprintf("%q of key %.200q can't be replayed: %s", name, args[at], problem)
}
