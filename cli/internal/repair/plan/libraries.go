package plan

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event/library"
)

// AddLibrary adds a line such as
//
//	library "orders"
//	index "ages"
//
// It names a library of functions or an index that differs. Nothing carries it out, and apply says so.
// note is for people.
func (w *Writer) AddLibrary(name, note string) error {
	w.entries++
	word, name := library.Kind(name)
	_, err := fmt.Fprintf(w.out, "%s %q  # %s\n", word, name, note)
	return err
}

// Libraries returns the libraries in the lines that Next has passed.
func (p *Reader) Libraries() []string { return p.libraries }

// noteLibrary reports whether a line is about a library or an index, and records its name.
func (p *Reader) noteLibrary(words []string) bool {
	switch {
	case len(words) == 2 && words[0] == "library":
		p.libraries = append(p.libraries, words[1])
	case len(words) == 2 && words[0] == "index":
		p.libraries = append(p.libraries, library.ForIndex(words[1]))
	default:
		return false
	}
	return true
}
