package command

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// TestKeySpecs: every command on keys states how it accesses them, and its syntax marks an argument
// for each key specification.
func TestKeySpecs(t *testing.T) {
	visit(All(), func(s *Spec) {
		specs := s.keySpecsOf()
		for _, k := range specs {
			if k.Access == "" {
				t.Errorf("%s: what does it do with its keys?", s.Name)
			}
		}
		if s.Scope == ScopeKeys && len(specs) == 0 {
			t.Errorf("%s: no key specification", s.Name)
		}
		if n := keySpecsIn(parseSyntax(s.Name, s.Syntax)); n != len(specs) && s.KeyAccess != channelAccess {
			t.Errorf("%s: %d key specifications, but %d in its syntax", s.Name, len(specs), n)
		}
	})
}

// keySpecsIn returns the number of key specifications that a syntax refers to.
func keySpecsIn(list []argument) (n int) {
	for _, a := range list {
		n = max(n, a.keySpec+1, keySpecsIn(a.inner))
	}
	return n
}

// TestKeyPositions: the key specifications find the same keys as KeyPositions, which routes
// commands.
func TestKeyPositions(t *testing.T) {
	visit(All(), func(s *Spec) {
		if s.Scope != ScopeKeys {
			return
		}
		for more := range 5 {
			args := lineFor(s, more)
			if !s.arityFits(len(args)) || !s.numKeysFit(args) {
				continue
			}
			want := s.KeyPositions(nil, args)
			slices.Sort(want)
			if got := keysBySpecs(s, args); !slices.Equal(got, want) {
				t.Errorf("%s: specifications find the keys %d, KeyPositions %d", bytes.Join(args, []byte(" ")), got, want)
			}
		}
	})
}

// lineFor returns a command line with the fewest arguments and some more, all 2, and after them the
// keywords of the key specifications, each with a key and what belongs to it.
func lineFor(s *Spec, more int) [][]byte {
	args := bytes.Split([]byte(s.Name), []byte("|"))
	for len(args) < max(s.Arity, -s.Arity)+more {
		args = append(args, []byte("2"))
	}
	for _, k := range s.keySpecsOf() {
		if k.Keyword != "" {
			args = append(args, []byte(strings.ToLower(k.Keyword)), []byte("2"))
			for range k.Limit - 1 { // arguments that belong to the key
				args = append(args, []byte("2"))
			}
		}
	}
	return args
}

func keysBySpecs(s *Spec, args [][]byte) (keys []int) {
	specs := s.keySpecsOf()
	for at := range args {
		if slices.ContainsFunc(specs, func(k KeySpec) bool { return k.covers(at, args, s.keyStep()) }) {
			keys = append(keys, at)
		}
	}
	return keys
}
