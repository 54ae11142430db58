package apply

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// Undo is an undo file: a plan whose put lines have the contents that were given up. That of a plan file also says
// in comments which of its lines are done:
//
//	#plan SHA256
//	#done LINE WRITTEN EQUAL LEFT
//	#end
//
// A line whose write didn't happen becomes a comment. A nil Undo saves nothing.
type Undo struct {
	// Ended: the whole plan was carried out.
	Ended bool
	// Database is the database of the keys that are written next.
	Database int
	// Saved, unless it is nil, is called when contents are on disk, before their keys are written.
	Saved func()

	file *os.File
	size int64
	plan string // the digest of the plan file, or ""
	done int    // the last line of that plan that is done
	// earlier counts the keys of that plan which earlier runs have done.
	earlier Result
	// recent has the latest line of each key since the last done line, by plan.Entry.Name.
	recent map[string]saved
	lines  int // the number of put lines
}

// saved has the digests of a put line: of the content that was written, and of the one that was given up.
type saved struct{ after, lost string }

// unknownSum stands in a put line for the digest of a content that isn't written yet. It is as long as
// any digest, so that one can take its place.
const unknownSum = "????????????????????????????????"

const doneLine = "#done %d %d %d %d"

var undoNotes = []string{
	"This undoes a plan: zankv-repair apply gives each key the content that was replaced.",
	"With --print, it only prints the list and stream entries that the keys lack.",
}

// CreateUndo creates an undo file. It fails with failure.Exists if the file exists. Close removes it again
// if it is Empty.
func CreateUndo(path string, head plan.Head) (*Undo, error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, failure.New(failure.Exists, "name another file with --undo", "%s exists", path)
	}
	return ExtendUndo(path, head)
}

// ExtendUndo is CreateUndo for a file that may exist. It doesn't save the content again that it has of a key.
func ExtendUndo(path string, head plan.Head) (*Undo, error) { return openUndo(path, "", head) }

// OpenUndo opens or creates the undo file of a plan. It fails with failure.Conflict if the file
// belongs to another plan, or another process writes it.
func OpenUndo(path, planFile string, head plan.Head) (*Undo, error) {
	sum, err := sumOf(planFile)
	if err != nil {
		return nil, err
	}
	return openUndo(path, sum, head)
}

func openUndo(path, sum string, head plan.Head) (*Undo, error) {
	f, err := filelock.Open(path)
	if errors.Is(err, filelock.ErrHeld) {
		return nil, failure.New(failure.Conflict, "wait for it to end",
			"another process is applying this plan: it has locked %s", path)
	} else if err != nil {
		return nil, err
	}
	u := &Undo{file: f, plan: sum, recent: map[string]saved{}}
	if err = u.load(path); err == nil && u.size == 0 {
		err = u.begin(head)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return u, nil
}

func (u *Undo) begin(head plan.Head) error {
	text := plan.AppendHead(nil, head, undoNotes...)
	if u.plan != "" {
		text = append(text, "# The lines with #plan, #done and #end let apply continue; leave them as they are.\n"...)
		text = append(text, "#plan "+u.plan+"\n"...)
	}
	return cmp.Or(u.write(text), durable.SyncDir(filepath.Dir(u.file.Name())))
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
func (u *Undo) load(path string) error {
	of := ""
	for lines := bufio.NewReader(u.file); ; {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		u.size += int64(len(line))
		line = strings.TrimSuffix(line, "\n")
		if sum, ok := strings.CutPrefix(line, "#plan "); ok {
			of = sum
		}
		if err := u.line(line); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	switch {
	case u.size == 0 || of == u.plan:
		return u.file.Truncate(u.size)
	case of != "":
		return failure.New(failure.Conflict, "if the plan was edited, name another undo file with --undo",
			"%s is the undo file of another plan", path)
	}
	return failure.New(failure.Conflict, "name another one with --undo",
		"%s exists, and isn't the undo file of this plan", path)
}

func (u *Undo) line(line string) error {
	n := &u.earlier // 1.3.0 and earlier releases note no counts
	if found, _ := fmt.Sscanf(line, doneLine, &u.done, &n.Written, &n.Equal, &n.Left); found > 0 {
		clear(u.recent)
	}
	u.Ended = u.Ended || line == "#end"
	if !strings.HasPrefix(line, string(plan.Put)+" ") {
		return nil
	}
	e, err := plan.Parse(line)
	if err == nil {
		u.lines++
		u.recent[e.Name()] = saved{e.Sum, (&Content{Dump: e.Dump, ExpireAt: e.ExpireAt}).Sum()}
	}
	return err
}

// write appends text, and syncs the file.
func (u *Undo) write(text []byte) error {
	if _, err := u.file.WriteAt(text, u.size); err != nil {
		return err
	}
	u.size += int64(len(text))
	return u.file.Sync()
}

// entry returns the put line of a change.
func (u *Undo) entry(c *Change) *plan.Entry {
	e := &plan.Entry{
		Choice: plan.Put, Key: c.Key, Database: u.Database, Sum: unknownSum, ExpireAt: c.Lost.ExpireAt,
		Dump: c.Lost.Dump,
	}
	if c.patch != nil {
		e.Patch = c.patch.Reversed()
		e.Sum = e.Patch.Sum()
	} else if c.whole != nil {
		e.Sum = c.whole.Sum()
	}
	return e
}

// save writes the contents that some changes give up, durably. Of a key that is too large, a comment has the
// part that is overwritten.
func (u *Undo) save(changes []*Change) error {
	if u == nil {
		return nil
	}
	var text []byte
	for _, c := range changes {
		if c.Lost == nil {
			continue
		}
		e, lost := u.entry(c), c.Lost.Sum()
		switch {
		case c.Lost.TooLarge:
			text = fmt.Appendf(text, "# %s is too large to be saved. %s was %q\n", e.Name(), c.Probe.Line(), c.Probed)
		case u.recent[e.Name()].lost == lost && (c.keeps || u.recent[e.Name()].after == e.Sum):
			continue
		default:
			c.line, u.recent[e.Name()] = u.size+int64(len(text)), saved{e.Sum, lost}
			text = plan.Append(text, e)
		}
		u.lines++
	}
	if text != nil {
		if err := u.write(text); err != nil {
			return err
		}
	}
	if u.Saved != nil && !u.Empty() {
		u.Saved()
	}
	return nil
}

// SaveSide saves one cluster's content of some keys, which a link may replace with the other one's. merged
// says that the link mixes both, so that the result isn't known. It returns the keys that are too large.
func (u *Undo) SaveSide(ctx context.Context, s *Sides, side int, keys [][]byte, merged bool,
) (tooLarge [][]byte, err error) {
	err = Batches(ctx, keys, s.Redis[:], func(from, to int) error {
		now, err := s.look(ctx, keys[from:to])
		if err != nil {
			return err
		}
		var changes []*Change
		for i, key := range keys[from:to] {
			if has := &now[i].has; has[side].TooLarge {
				tooLarge = append(tooLarge, key)
			} else if merged {
				changes = append(changes, &Change{Key: key, Lost: &has[side], keeps: true})
			} else {
				changes = append(changes, &Change{Key: key, Lost: &has[side], whole: &has[1-side], keeps: true})
			}
		}
		return u.save(changes)
	})
	return tooLarge, err
}

// complete writes a change's line once more, with its digest in place of unknownSum. All other bytes stay as
// they are, so a crash can't damage the content in it.
func (u *Undo) complete(c *Change) error {
	e := u.entry(c)
	e.Sum = fmt.Sprintf("%-*s", len(unknownSum), e.Sum)
	if _, err := u.file.WriteAt(plan.Append(nil, e), c.line); err != nil {
		return err
	}
	return u.file.Sync()
}

// strike turns the lines of the changes that weren't made into comments.
func (u *Undo) strike(changes []*Change) error {
	for _, c := range changes {
		if c.Err == nil || c.line == 0 {
			continue
		}
		if err := u.strikeLine(c.line); err != nil {
			return err
		}
		delete(u.recent, u.name(c.Key))
	}
	return nil
}

func (u *Undo) strikeLine(offset int64) error {
	u.lines--
	_, err := u.file.WriteAt([]byte("#"), offset)
	return err
}

// narrow replaces the lines of patches that were made only in part. Otherwise the undo file would take back the write
// of a client, if that had the plan's value.
func (u *Undo) narrow(changes []*Change) error {
	var old []int64
	var made []*Change
	for _, c := range changes {
		if c.line == 0 {
			continue
		}
		if old = append(old, c.line); !c.patch.Empty() {
			made = append(made, c)
		}
	}
	if len(old) == 0 {
		return nil
	}
	// The new lines are durable first, so that a crash leaves each write in the file.
	if err := u.save(made); err != nil {
		return err
	}
	for _, offset := range old {
		if err := u.strikeLine(offset); err != nil {
			return err
		}
	}
	return nil
}

func (u *Undo) name(key []byte) string { return (&plan.Entry{Key: key, Database: u.Database}).Name() }

// has reports whether a run of the plan has saved a key since the last done line.
func (u *Undo) has(key []byte) bool {
	return u != nil && u.plan != "" && u.recent[u.name(key)] != saved{}
}

// wrote reports whether an earlier run of the plan has written this content of a key, and then ended.
func (u *Undo) wrote(key []byte, c *Content) bool {
	return u != nil && u.plan != "" && u.recent[u.name(key)].after == c.Sum()
}

// covers reports whether a line of the plan is done.
func (u *Undo) covers(line int) bool { return u != nil && u.plan != "" && line <= u.done }

// through records that the plan is done up to the end of a group, and which of its keys were left.
func (u *Undo) through(group []*Outcome, n Result) error {
	if u == nil || u.plan == "" {
		return nil
	}
	var text []byte
	for _, o := range group {
		if u.done = o.Entry.Line; o.Left != "" {
			text = fmt.Appendf(text, "# left alone: line %d, %s: %q\n", u.done, o.Entry.Name(), o.Left)
		}
	}
	clear(u.recent)
	return u.write(fmt.Appendf(text, doneLine+"\n", u.done, n.Written, n.Equal, n.Left))
}

// end records that the plan is done.
func (u *Undo) end() error {
	if u == nil || u.plan == "" {
		return nil
	}
	return u.write([]byte("#end\n"))
}

// Path returns the file's name.
func (u *Undo) Path() string { return u.file.Name() }

// Empty reports whether the file has neither a key nor the progress of a plan.
func (u *Undo) Empty() bool { return u == nil || u.lines == 0 && u.plan == "" }

// Close closes the file, and removes it if it is Empty.
func (u *Undo) Close() error {
	if u.Empty() {
		return errors.Join(durable.Remove(u.file.Name()), u.file.Close())
	}
	return u.file.Close()
}
