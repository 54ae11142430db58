package apply

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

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
	file  *os.File
	// wrote has the digests of what was written since the last done line, by key.
	wrote map[string]string
}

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
		return nil, failure.New(failure.Conflict, "wait for it to end", "another process carries out this plan: it has locked %s", path)
	}
	if err = u.load(path, sum, head); err != nil {
		f.Close()
		return nil, err
	}
	return u, nil
}

func sumOf(path string) (string, error) {
	f, err := os.Open(path)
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
	return u.write(plan.AppendHead(nil, head, "This undoes a plan: zankv-repair apply gives each key the content that was replaced.", "The lines with #plan, #done and #end let apply continue; leave them as they are."), "#plan "+sum+"\n")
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
		u.wrote[string(e.Key)] = e.Sum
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

// Save writes lines durably.
func (u *Undo) Save(lines []*plan.Entry) error {
	if len(lines) == 0 {
		return nil
	}
	var text []byte
	for _, e := range lines {
		text = plan.Append(text, e)
	}
	return u.write(text, "")
}

// Wrote reports whether an earlier run that was ended wrote this content of a key.
func (u *Undo) Wrote(key []byte, sum string) bool { return u.wrote[string(key)] == sum }

// Through records that the plan is done up to a line.
func (u *Undo) Through(line int) error {
	u.Done = line
	return u.write(fmt.Appendf(nil, "#done %d\n", line), "")
}

// End records that the plan is done.
func (u *Undo) End() error { return u.write([]byte("#end\n"), "") }

// Close closes the file.
func (u *Undo) Close() error { return u.file.Close() }
