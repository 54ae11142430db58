package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Preference says whose content a key gets.
type Preference string

const (
	Newest  Preference = "newest"
	PreferA Preference = "A"
	PreferB Preference = "B"
	Neither Preference = "leave"
)

// Rules choose a side by a key's table and type.
type Rules struct{ all []rule }

// rule has a weight: the more exact rule wins, and a table counts more than a type.
type rule struct {
	table     string
	kind      string
	weight    int
	preferred Preference
}

// types are the names of types in rules. A bitmap is a string to clients.
var types = []string{"string", "hash", "list", "set", "zset"}

// ParseRules reads rules of the form [TABLE][/TYPE]=SIDE, or SIDE for all keys. Without a rule for a
// key, its newest content wins.
func ParseRules(texts []string) (*Rules, error) {
	r := &Rules{all: []rule{{preferred: Newest}}}
	for _, text := range texts {
		one := rule{preferred: Preference(text)}
		if i := strings.LastIndexByte(text, '='); i >= 0 {
			one.preferred = Preference(text[i+1:])
			one.table = text[:i]
			if j := strings.LastIndexByte(one.table, '/'); j >= 0 && slices.Contains(types, one.table[j+1:]) {
				one.table, one.kind = one.table[:j], one.table[j+1:]
			}
			if one.table == "" && one.kind == "" {
				return nil, fmt.Errorf("%.80q names neither a table nor a type: want [TABLE][/TYPE]=newest|A|B|leave", text)
			}
		}
		if !slices.Contains([]Preference{Newest, PreferA, PreferB, Neither}, one.preferred) {
			return nil, fmt.Errorf("%.80q: want newest, A, B or leave, or [TABLE][/TYPE]=newest|A|B|leave", text)
		}
		if one.kind != "" {
			one.weight = 1
		}
		if one.table != "" {
			one.weight += 2
		}
		r.all = append(r.all, one)
	}
	return r, nil
}

// Choose returns the choice for a key that differs. If the newest content is wanted and both sides
// have the same last write, the one with more elements wins; if they have as many, a person must
// decide.
func (r *Rules) Choose(key []byte, a, b *contents.State) Choice {
	kind := a.Type
	if !a.Exists() {
		kind = b.Type
	}
	if kind == event.TypeBitmap {
		kind = event.TypeString
	}
	table, _ := event.Table(key)
	best := &r.all[0]
	for i := range r.all {
		one := &r.all[i]
		if (one.table == "" || one.table == string(table)) && (one.kind == "" || one.kind == kind.String()) && one.weight >= best.weight {
			best = one
		}
	}
	switch newestA, newestB := a.Newest(), b.Newest(); {
	case best.preferred == PreferA:
		return TakeA
	case best.preferred == PreferB:
		return TakeB
	case best.preferred == Neither:
		return Leave
	case newestA != newestB:
		if newestA.Later(newestB) {
			return TakeA
		}
		return TakeB
	case a.Count > b.Count: // an element is missing on one side; keep it
		return TakeA
	case a.Count < b.Count:
		return TakeB
	case a.Type.Undivided() && a.Version == b.Version && a.ExpireAt == b.ExpireAt && a.Floor != b.Floor:
		return TakeB // the items are the same, and only one side knows of a deletion before them
	}
	return Leave
}
