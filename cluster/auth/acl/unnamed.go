package acl

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// Some commands show or change keys that aren't among their arguments. They need the right to all keys that
// they could reach: those with a prefix, or every key.

// unnamedRule returns the refusal of a command line that reaches further than a selector's key patterns.
type unnamedRule func(s *selector, args [][]byte) Denial

// unnamedRules has the rules by command.Spec.Number.
var unnamedRules = byNumber(map[string]unnamedRule{
	"sync": readsAll, "psync": readsAll, "monitor": readsAll, "slowlog|get": readsAll,
	"cluster|getkeysinslot": readsAll, "client|tracking": tracksPrefixes, "delprefix": deletesPrefix,
	"revscan": scansTable, "advscan": scansTable, "advrevscan": scansTable, "fullscan": scansTable,
	"sort": sortsByKeys, "sort_ro": sortsByKeys, "ft.create": indexesPrefixes, "hidx.from": searchesTable,
})

func byNumber(rules map[string]unnamedRule) []unnamedRule {
	table := make([]unnamedRule, command.Numbers())
	for name, rule := range rules {
		table[command.LookupFull([]byte(name)).Number()] = rule
	}
	return table
}

// allowsPrefix reports whether one pattern gives the rights to all keys that begin with a prefix.
func (s *selector) allowsPrefix(prefix []byte, need Rights) bool {
	for i := range s.keys {
		if p := &s.keys[i]; p.rights&need == need && p.prefix && bytes.HasPrefix(prefix, p.literal) {
			return true
		}
	}
	return s.allKeys
}

// checkPrefix is allowsPrefix for a prefix that comes from the argument at an index.
func (s *selector) checkPrefix(prefix []byte, need Rights, at int) Denial {
	if s.allowsPrefix(prefix, need) {
		return Denial{}
	}
	return Denial{NoKey, at}
}

func readsAll(s *selector, _ [][]byte) Denial { return s.checkPrefix(nil, Read, 0) }

func deletesPrefix(s *selector, args [][]byte) Denial { return s.checkPrefix(args[1], Write, 1) }

// scansTable is for the argument table:cursor.
func scansTable(s *selector, args [][]byte) Denial {
	return s.checkPrefix(args[1][:bytes.IndexByte(args[1], ':')+1], Read, 1)
}

// searchesTable is for a table that may have its namespace in front. A table's name has no colon.
func searchesTable(s *selector, args [][]byte) Denial {
	table := args[1][bytes.IndexByte(args[1], ':')+1:]
	return s.checkPrefix(append(slices.Clip(table), ':'), Read, 1)
}

func sortsByKeys(s *selector, args [][]byte) Denial {
	for _, at := range command.SortPatterns(args) {
		if prefix, _, formsKeys := bytes.Cut(args[at], []byte("*")); formsKeys && !s.allowsPrefix(prefix, Read) {
			return Denial{NoKey, at}
		}
	}
	return Denial{}
}

func indexesPrefixes(s *selector, args [][]byte) Denial {
	d, err := index.ParseDefinition(args[1:])
	if err != nil { // the command fails with it
		return Denial{}
	}
	for _, prefix := range d.Prefixes {
		if !s.allowsPrefix([]byte(prefix), Read) {
			return Denial{NoKey, max(0, slices.IndexFunc(args, func(a []byte) bool { return string(a) == prefix }))}
		}
	}
	return Denial{}
}

// tracksPrefixes is for CLIENT TRACKING. Without BCAST, a client hears only of the keys that it has read.
func tracksPrefixes(s *selector, args [][]byte) Denial {
	broadcast, prefixed := false, false
	for at := 3; at < len(args); at++ {
		switch {
		case bytes.EqualFold(args[at], []byte("bcast")):
			broadcast = true
		case bytes.EqualFold(args[at], []byte("prefix")) && at+1 < len(args):
			if at, prefixed = at+1, true; !s.allowsPrefix(args[at], Read) {
				return Denial{NoKey, at}
			}
		}
	}
	if broadcast && !prefixed {
		return readsAll(s, args)
	}
	return Denial{}
}
