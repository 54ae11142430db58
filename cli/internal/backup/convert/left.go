package convert

import (
	"fmt"
	"strings"

	"github.com/zankv/zankv/cli/internal/term"
)

// LeftOut collects the data that a conversion can't carry. With skip, each item is listed at once.
// Otherwise it is counted for an error that names every kind.
type LeftOut struct {
	skip  bool
	say   func(string)
	kinds []kind
	more  int // items of kinds beyond mostKinds
}

type kind struct {
	what, first string
	count       int
}

const mostKinds = 32

// KeyName names a key for people.
func KeyName(database uint64, key []byte) string {
	return fmt.Sprintf("key %q in database %d", key, database)
}

// Add notes an item, such as a key. what describes its kind.
func (l *LeftOut) Add(item, what string) {
	if l.skip {
		l.say("skipped " + item + ": " + what)
		return
	}
	for i := range l.kinds {
		if l.kinds[i].what == what {
			l.kinds[i].count++
			return
		}
	}
	if len(l.kinds) == mostKinds {
		l.more++
		return
	}
	l.kinds = append(l.kinds, kind{what, fmt.Sprintf("%.200s", item), 1})
}

// String names the kinds that weren't skipped, or is empty.
func (l *LeftOut) String() string {
	var all []string
	for _, k := range l.kinds {
		if k.count > 1 {
			k.first += fmt.Sprintf(", and %d more", k.count-1)
		}
		all = append(all, k.what+" ("+k.first+")")
	}
	if l.more > 0 {
		all = append(all, term.Count(l.more, "other key"))
	}
	return strings.Join(all, "; ")
}
