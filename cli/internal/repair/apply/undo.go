package apply

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// Undo is the undo file of a plan. It is a plan with put lines, and says in comments which lines of
// the first plan are done:
//
//	#plan SHA256
//	#done LINE
//	#end
type Undo struct {
	// Done is the last line of the plan that is done.
	Done int
	// Ended: the whole plan was carried out.
	Ended bool
	// Database is the database of the keys that are written next.
	Database int
	file     *os.File
	// wrote has the digests of what was written since the last done line, by plan.Entry.Name.
	wrote map[string]string
	// last is the offset of the lines that were saved last.
	last int64
	// head is the size of the first lines if CreateUndo made the file.
	head int64
}

// unknownSum stands in a put line for the digest of a content that isn't written yet. It is as long as
// any digest, so that one can take its place.
const unknownSum = "????????????????????????????????"

// CreateUndo creates an undo file for calls of One. It fails with failure.Exists if the file exists.
// Close removes it again if it is Empty.
func CreateUndo(path string, head plan.Head) (*Undo, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, failure.New(failure.Exists, "name another file with --undo", "%s exists", path)
	}
	if err != nil {
		return nil, err
	}
	text := plan.AppendHead(nil, head, undoNote)
	u := &Undo{file: f, head: int64(len(text))}
	if err := u.write(text, ""); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	return u, nil
}

const undoNote = "This undoes a plan: zankv-repair apply gives each key the content that was replaced."

// OpenUndo opens or creates the undo file of a plan. It fails with failure.Conflict if the file
// belongs to another plan, or another process writes it.
func OpenUndo(path, planFile string, head plan.Head) (*Undo, error) {
	sum, err := sumOf(planFile)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	u := &Undo{file: f, wrote: map[string]string{}}
	if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, failure.New(failure.Conflict, "wait for it to end",
			"another process is applying this plan: it has locked %s", path)
	}
	if err = u.load(path, sum, head); err != nil {
		f.Close()
		return nil, err
	}
	return u, nil
}

func sumOf(path string) (string, error) {
	f, err := textfile.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), err
}

// load reads what an earlier run has written, and cuts off a last line that isn't whole.
func (u *Undo) load(path, sum string, head plan.Head) error {
	lines, size, mine := bufio.NewReader(u.file), int64(0), false
	for {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		size += int64(len(line))
		line = strings.TrimSuffix(line, "\n")
		if of, ok := strings.CutPrefix(line, "#plan "); ok {
			if mine = of == sum; !mine {
				return failure.New(failure.Conflict, "if the plan was edited, name another undo file with --undo", "%s is the undo file of another plan", path)
			}
		}
		if err := u.line(line); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if size > 0 && !mine {
		return failure.New(failure.Conflict, "name another one with --undo", "%s exists, and isn't the undo file of this plan", path)
	}
	if err := u.file.Truncate(size); err != nil {
		return err
	}
	if _, err := u.file.Seek(size, io.SeekStart); err != nil {
		return err
	}
	if size > 0 {
		return nil
	}
	return u.write(plan.AppendHead(nil, head, undoNote, "The lines with #plan, #done and #end let apply continue; leave them as they are."), "#plan "+sum+"\n")
}

func (u *Undo) line(line string) error {
	if _, err := fmt.Sscanf(line, "#done %d", &u.Done); err == nil {
		clear(u.wrote)
	}
	u.Ended = u.Ended || line == "#end"
	if !strings.HasPrefix(line, string(plan.Put)+" ") {
		return nil
	}
	e, err := plan.Parse(line)
	if err == nil {
		u.wrote[e.Name()] = e.Sum
	}
	return err
}

// write writes text and syncs the file.
func (u *Undo) write(text []byte, more string) error {
	if _, err := u.file.Write(append(text, more...)); err != nil {
		return err
	}
	return u.file.Sync()
}

// save writes lines durably.
func (u *Undo) save(lines []*plan.Entry) (err error) {
	if len(lines) == 0 {
		return nil
	}
	if u.last, err = u.file.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	var text []byte
	for _, e := range lines {
		e.Database = u.Database
		text = plan.Append(text, e)
	}
	return u.write(text, "")
}

// completeLast writes the line that was saved last once more, with its digest in place of unknownSum.
// All other bytes stay as they are, so a crash can't damage the content in it.
func (u *Undo) completeLast(e *plan.Entry) error {
	e.Database, e.Sum = u.Database, fmt.Sprintf("%-*s", len(unknownSum), e.Sum)
	if _, err := u.file.WriteAt(plan.Append(nil, e), u.last); err != nil {
		return err
	}
	return u.file.Sync()
}

// dropLast removes the lines that were saved last.
func (u *Undo) dropLast() error {
	_, err := u.file.Seek(u.last, io.SeekStart)
	return errors.Join(err, u.file.Truncate(u.last))
}

// Empty reports whether CreateUndo made the file, and it has no key.
func (u *Undo) Empty() bool {
	size, err := u.file.Seek(0, io.SeekCurrent)
	return err == nil && u.head > 0 && size == u.head
}

// Wrote reports whether an earlier run that was ended wrote this content of a key.
func (u *Undo) Wrote(key []byte, sum string) bool {
	e := plan.Entry{Key: key, Database: u.Database}
	return u.wrote[e.Name()] == sum
}

// Through records that the plan is done up to a line.
func (u *Undo) Through(line int) error {
	u.Done = line
	return u.write(fmt.Appendf(nil, "#done %d\n", line), "")
}

// End records that the plan is done.
func (u *Undo) End() error { return u.write([]byte("#end\n"), "") }

// Close closes the file.
func (u *Undo) Close() error {
	if u.Empty() {
		return errors.Join(u.file.Close(), os.Remove(u.file.Name()))
	}
	return u.file.Close()
}
