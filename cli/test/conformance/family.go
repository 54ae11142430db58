package conformance

import (
	"maps"
	"slices"
)

// family is the suite's data for one group of commands. Each family has its own file.
type family struct {
	name string
	// cases are lists of command lines for both targets. Each list starts with an empty key space.
	cases map[string][]string
	// differences are the intentional ones. newer are the commands that Redis 7.0 lacks.
	differences []Difference
	newer       []string
	// compare decides whether two replies to a command are equivalent, by the command's name in
	// lower case. Replies to other commands must be equal byte for byte.
	compare map[string]comparison
	// check runs a line whose reply is random. It must send the line to one target or both, check
	// the replies, and leave both targets with the same content.
	check map[string]func(p *pair, args [][]byte)
	// templates are separated by bars, see generator. domains are the values of placeholders that
	// differ from the shared table. options are the placeholders that stand for no word or several.
	templates string
	// alone means that the family's lines aren't mixed with those of other families.
	alone   bool
	domains map[byte][]string
	options string
}

// families are all families in running order. init sets them, because their checks use families.
var families []*family

func init() {
	families = []*family{&strs, &hashes, &lists, &sorts, &sets, &zsets, &geos, &bits, &logs, &keys, &elementScans, &streams, &scripts, &servers}
}

var strs = family{name: "strings", cases: cases, differences: stringDifferences, newer: stringNewer, templates: templates, domains: domains, options: "sgen"}

// find returns the first entry that a family has for a command.
func find[T any](command string, of func(*family) map[string]T) (entry T, ok bool) {
	for _, f := range families {
		if entry, ok = of(f)[command]; ok {
			return entry, true
		}
	}
	return entry, false
}

// Differences returns all intentional differences.
func Differences() (all []Difference) {
	for _, f := range families {
		all = append(all, f.differences...)
	}
	return all
}

// Newer returns our commands that Redis 7.0, which Debian has, doesn't know. They come from Redis
// 7.2, which ZanKV follows, or are ZanKV's own.
func Newer() (all []string) {
	for _, f := range families {
		all = append(all, f.newer...)
	}
	return all
}

func (f *family) names() []string { return slices.Sorted(maps.Keys(f.cases)) }
