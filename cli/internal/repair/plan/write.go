package plan

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Writer writes a plan while keys are compared. Until it is whole, the plan is in a file beside its
// place, FILE.part. A Writer that finds such a file continues it.
type Writer struct {
	path string
	file *os.File
	out  *bufio.Writer
	// An earlier run has compared all databases below resumed, and its keys below from.
	resumed int
	from    []byte
	// database is the one that is being compared.
	database int
	entries  uint64
}

// Create begins a plan, or continues one of the same scope. It fails with failure.Exists if there is
// a finished plan at the path, and with failure.Conflict if another process writes it.
func Create(path string, head Head, scope string) (*Writer, error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if err != nil {
			return nil, err
		}
		return nil, failure.New(failure.Exists, "remove it, or name another file", "%s exists", path)
	}
	f, err := filelock.Open(path + ".part")
	if errors.Is(err, filelock.ErrHeld) {
		return nil, failure.New(failure.Conflict, "wait for it to end", "another process writes %s.part", path)
	} else if err != nil {
		return nil, err
	}
	w := &Writer{path: path, file: f}
	if err := w.begin(head, "for "+scope); err != nil {
		f.Close()
		return nil, err
	}
	w.out = bufio.NewWriter(f)
	return w, nil
}

// notes explain a plan to the person who edits it.
var notes = []string{
	"Each line is a key that differs. Its first words choose the content for both clusters, and may be edited:",
	"  take A   the content of A",
	"  take B   the content of B",
	"  leave    nothing is done",
	"The two versions after the key must stay as they are. Behind the # are both contents.",
}

func (w *Writer) begin(head Head, scope string) error {
	text := AppendHead(nil, head, append([]string{scope}, notes...)...)
	info, err := w.file.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		_, err := w.file.Write(text)
		return err
	}
	same := make([]byte, len(text))
	if n, err := io.ReadFull(w.file, same); string(same[:n]) != string(text) {
		return errors.Join(onlyRead(err), failure.New(failure.Conflict,
			"remove it to start over", "%s was begun for another comparison", w.file.Name()))
	}
	end, err := w.resume(int64(len(text)))
	if err == nil {
		err = w.file.Truncate(end)
	}
	if err == nil {
		_, err = w.file.Seek(end, io.SeekStart)
	}
	return err
}

func onlyRead(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// resume finds the last through line. It returns the offset behind it. What follows belongs to a
// range that wasn't compared to its end.
func (w *Writer) resume(at int64) (end int64, err error) {
	end = at
	entries := uint64(0)
	for lines := bufio.NewReader(w.file); ; {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return end, nil
		}
		if err != nil {
			return 0, err
		}
		at += int64(len(line))
		if !strings.HasPrefix(line, "through ") {
			entries++
			continue
		}
		words, err := split([]byte(strings.TrimSuffix(line, "\n")))
		if err == nil {
			w.resumed, words, err = cutDatabase(words[1:])
		}
		if err != nil || len(words) != 1 {
			return 0, fmt.Errorf("%s is damaged: %.80q", w.file.Name(), line)
		}
		end, w.entries, w.from = at, entries, []byte(words[0])
	}
}

// From begins a database; call it with ascending numbers. It returns where the comparison has to go
// on: behind the keys that an earlier run has compared, or else at from. done reports that an earlier
// run has compared the whole database.
func (w *Writer) From(database int, from []byte) (_ []byte, done bool) {
	if w.database = database; database == w.resumed && w.from != nil {
		from = w.from
	}
	return from, database < w.resumed
}

// Entries returns the number of entries, those of earlier runs included.
func (w *Writer) Entries() uint64 { return w.entries }

// Add adds an entry.
func (w *Writer) Add(e *Entry) error {
	w.entries++
	_, err := w.out.Write(Append(nil, e))
	return err
}

// Through records that all keys below key were compared, in the database of the last call of From.
// After nil, the plan is whole and gets its name. A plan without entries is removed.
func (w *Writer) Through(key []byte) error {
	if key != nil {
		if _, err := fmt.Fprintf(w.out, "through %s\n", appendKey(nil, w.database, key)); err != nil {
			return err
		}
		return w.out.Flush()
	}
	if w.entries == 0 {
		return durable.Remove(w.file.Name())
	}
	if err := w.out.Flush(); err != nil {
		return err
	}
	return w.finish()
}

// finish writes the plan without its through lines, and names it.
func (w *Writer) finish() error {
	if _, err := w.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	whole, err := os.CreateTemp(filepath.Dir(w.path), filepath.Base(w.path)+".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(whole.Name()) // it is gone if all went well
	defer whole.Close()
	out := bufio.NewWriter(whole)
	for lines := bufio.NewReader(w.file); ; {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if strings.HasPrefix(line, "through ") {
			continue
		}
		if _, err := out.WriteString(line); err != nil {
			return err
		}
	}
	if err := errors.Join(out.Flush(), whole.Sync()); err != nil {
		return err
	}
	if err := os.Link(whole.Name(), w.path); err != nil { // unlike a rename, it replaces nothing
		return err
	}
	return errors.Join(os.Remove(whole.Name()), durable.Remove(w.file.Name())) // the sync covers the link
}

// Close closes the file.
func (w *Writer) Close() error { return w.file.Close() }
