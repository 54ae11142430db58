package plan

import "fmt"

// libraryWord begins a line such as
//
//	library "orders"
//
// It names a library of functions that differs. Nothing carries it out, and apply says so.
const libraryWord = "library"

// AddLibrary adds the line of a library. note is for people.
func (w *Writer) AddLibrary(name, note string) error {
	w.entries++
	_, err := fmt.Fprintf(w.out, "%s %q  # %s\n", libraryWord, name, note)
	return err
}

// Libraries returns the libraries in the lines that Next has passed.
func (p *Reader) Libraries() []string { return p.libraries }

// noteLibrary reports whether a line is about a library, and records its name.
func (p *Reader) noteLibrary(words []string) bool {
	if len(words) != 2 || words[0] != libraryWord {
		return false
	}
	p.libraries = append(p.libraries, words[1])
	return true
}
