// Package restore writes the keys of a backup into a cluster, through the Redis protocol. So the
// partitions, replicas, changefeeds and other clusters see them like any client's writes.
//
// Model. First every file is read to its end and checked: nothing is written if one is damaged.
// The nodes tell their limits (AskLimits), so keys that they would refuse are known in advance.
// Then the files are restored one after the other, over several connections. All commands of a
// key take the same connection, so they stay in order.
//
//	string                  SET key value PXAT expiry
//	collection              RESTORE key expiry payload REPLACE ABSTTL
//	collection of several   RESTORE of the first piece, HSET, SADD, ZADD or RPUSH of the others, and
//	pieces                  PEXPIREAT behind the last one. Otherwise it could expire in between, and the
//	                        rest of it would stay for ever
//	stream                  RESTORE of each piece, with a payload that says which rows it follows
//
// So a key is replaced as a whole, and restoring it again gives the same content. This is what a
// break relies on, be it a lost connection, a killed node or a killed command: the work continues
// at a place between two keys up to which everything was answered, and does a part again. The
// place is kept in memory, and in a file beside the backup (journal). The target may change between two
// runs, so the later one compares all keys before that place with it (recheck).
//
// Files without facts files may continue a collection after other keys. Package convert puts such
// collections together first.
//
// Memory. Commands of at most windowBytes, or a single larger one, wait for their answers.
package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Record is what the target knows of a restore. Package unfinished keeps it.
type Record interface {
	// Claimed reports whether a key may be half written. SetClaimed changes that durably.
	Claimed(namespace string, key []byte) bool
	SetClaimed(ctx context.Context, namespace string, key []byte, claimed bool) error
	// Confirm returns an error if the run must stop. It is called between two keys.
	Confirm(ctx context.Context) error
}

// Options say what to restore, and where.
type Options struct {
	Backup *backupdir.Backup
	// Namespace is the target. Table is the table that all keys go to; if it is empty, each key
	// keeps its own.
	Namespace, Table string
	// NewDatabase is the number of the target if it is a database that doesn't exist yet. The first
	// write creates it.
	NewDatabase int
	// Password is the namespace's, if it has one.
	Password string
	// Dial connects to a Redis port; nil means clear text.
	Dial direct.Dial
	// IfAbsent leaves existing keys alone. Otherwise they are replaced.
	IfAbsent bool
	// Record is required by Run.
	Record Record
	// Anew ignores what an interrupted run has done.
	Anew bool
	// Keep leaves the journal after a complete run, until Forget. So a command that breaks off in a
	// later database doesn't restore this one again.
	Keep          bool
	KeysPerSecond int64
	Now           func() time.Time
	// Say gets lines for the operator.
	Say func(line string)
	// Limits are the target's, as far as they are known. See AskLimits.
	Limits Limits
	// Defined are the target's definitions of indexes, as far as they are known. RefusedIndexes are the
	// backup's definitions that the target doesn't accept.
	Defined        library.Set
	RefusedIndexes library.Set

	skipped map[keyAt]bool // see SkipTooLarge
}

func (o *Options) expired(rec *backupfmt.Record) bool {
	return rec.Facts.ExpireAt != 0 && rec.Facts.ExpireAt <= o.Now().UnixMilli()
}

// Counts are the results of a run. If it continues an interrupted one, they are those of both.
type Counts struct {
	Restored int64 `json:"restored"`
	Existing int64 `json:"existing"` // left alone because of IfAbsent
	Expired  int64 `json:"expired"`  // in the meantime

	Skipped int64 `json:"skipped,omitempty"` // above a limit of the target
}

// Add adds the counts of another run.
func (c *Counts) Add(d Counts) {
	c.Restored += d.Restored
	c.Existing += d.Existing
	c.Expired += d.Expired
	c.Skipped += d.Skipped
}

// Namespace returns the namespace that a backup's keys come from.
func Namespace(contents []backupdir.Content) (string, error) {
	for _, c := range contents {
		if c.Header.Namespace != contents[0].Header.Namespace {
			return "", failure.New(failure.Invalid, "name the target with --namespace, or restore one file after the other",
				"the files come from several namespaces: %s and %s", contents[0].Header.Namespace, c.Header.Namespace)
		}
	}
	if len(contents) == 0 {
		return "", failure.New(failure.Invalid, "", "the backup has no keys")
	}
	return contents[0].Header.Namespace, nil
}

// Check reads the whole backup and returns what its files hold, in their order.
func Check(ctx context.Context, b *backupdir.Backup, say func(string), progress *Progress) ([]backupdir.Content, error) {
	all := make([]backupdir.Content, len(b.Files))
	for i := range b.Files {
		c, err := b.Check(&b.Files[i], func(n int64) { progress.checked(n) })
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
		if c.Remark != "" {
			say(c.Remark)
		}
		all[i] = c
	}
	return all, nil
}

// run is a restore that is under way.
type run struct {
	*Options
	nodes    []string // addresses of Redis ports
	admitted bool     // the password was right
	conns    []*conn
	sender   *sender // nil while disconnected
	pace     *pace
	progress *Progress
}

// Run restores a backup that was checked. top describes the target namespace.
func Run(ctx context.Context, o Options, contents []backupdir.Content, top *replaypb.TopologyResponse, progress *Progress) (Counts, error) {
	if err := o.Validate(contents); err != nil {
		return Counts{}, err
	}
	r, err := newRun(&o, top)
	if err != nil {
		return Counts{}, err
	}
	r.progress = progress
	defer r.disconnect()
	j, err := openJournal(ctx, r, top.Cluster)
	if err != nil {
		return Counts{}, err
	}
	progress.begin(nil, j.place, o.KeysPerSecond)
	if err := recheck(ctx, r, j.place); err != nil {
		return j.Counts, err
	}
	progress.begin(contents, j.place, o.KeysPerSecond)
	for end := (place{File: len(o.Backup.Files)}); j.before(end); {
		write := func() error { return (&pass{run: r, journal: j, end: end}).write(ctx) }
		if err := r.persist(ctx, &j.place, write); err != nil {
			return j.Counts, errors.Join(err, j.leave())
		}
	}
	for _, step := range []func() error{r.functions, r.indexes} {
		if err := step(); err != nil {
			return j.Counts, errors.Join(err, j.leave())
		}
	}
	if o.Keep {
		return j.Counts, j.leave()
	}
	return j.Counts, j.remove()
}

func newRun(o *Options, top *replaypb.TopologyResponse) (*run, error) {
	r := &run{Options: o, pace: newPace(o.KeysPerSecond)}
	for _, n := range top.Nodes {
		if n.Alive && n.Redis != "" {
			r.nodes = append(r.nodes, n.Redis)
		}
	}
	if len(r.nodes) == 0 {
		return nil, failure.New(failure.Unavailable, "start them", "no node of cluster %s is alive", top.Cluster)
	}
	return r, nil
}

// functions restores the libraries of functions, unless only a part of the backup is restored.
func (r *run) functions() error {
	m := r.Backup.Manifest
	if !r.whole() || len(m.Libraries) == 0 {
		return nil
	}
	if err := r.connect(); err != nil {
		return err
	}
	policy := "REPLACE"
	if r.IfAbsent {
		policy = "APPEND"
	}
	for _, code := range m.Libraries {
		r.conns[0].command("FUNCTION", nil, []byte("RESTORE"), rdb.AppendFunctions(nil, []string{string(code)}), []byte(policy)).unless = r.IfAbsent
	}
	if err := r.conns[0].wait(); err != nil {
		return fmt.Errorf("the keys are restored, but not all functions: %w", err)
	}
	return nil
}

// Validate returns an error if the options don't fit the backup's files.
func (o *Options) Validate(contents []backupdir.Content) error {
	for i, c := range contents {
		if o.Table != "" && c.Header.Table != contents[0].Header.Table {
			return failure.New(failure.Invalid, "restore one table after the other",
				"--table would mix the tables %q and %q", contents[0].Header.Table, c.Header.Table)
		}
		if f := &o.Backup.Files[i]; f.Facts == "" && c.Header.Type != backupfmt.KV {
			return fmt.Errorf("%s has no facts file, so a collection may be in several places", f.Name)
		}
	}
	return nil
}

const (
	// patience is how long the cluster may make no progress.
	patience = 2 * time.Minute
	pause    = 250 * time.Millisecond
	// disturbances is how often a list may be found changed by others.
	disturbances = 4
)

// persist repeats a step after failures that may pass. The step continues at a place, and moves it.
func (r *run) persist(ctx context.Context, at *place, step func() error) error {
	since, attempt := time.Now(), 0
	for {
		before, began := *at, time.Now()
		err := step()
		if err == nil {
			return nil
		}
		if r.disconnect(); ctx.Err() != nil {
			return ctx.Err()
		}
		if _, final := errors.AsType[*failure.Failure](err); final { // a step within the step has given up
			return err
		}
		// A large collection has no place in its middle. Time spent on it counts as progress.
		if *at != before || time.Since(began) > patience {
			since, attempt = time.Now(), 0
		}
		attempt++
		if _, is := errors.AsType[*disturbed](err); is {
			if attempt == disturbances {
				return failure.New(failure.Conflict, "stop the clients that write to this key, and repeat the command: it continues", "%w", err)
			}
		} else if _, is := errors.AsType[*passing](err); !is {
			return err
		}
		if time.Since(since) > patience {
			return failure.New(failure.Unavailable, "repeat the command when the cluster works: it continues", "%w", err)
		}
		if attempt == 1 {
			r.Say(fmt.Sprintf("trying again: %v", err))
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
}
