package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Limits are the lowest limits of a cluster's nodes. A limit of 0 is unknown.
type Limits struct{ Key, SubKey, Value, Event, Batch int }

// AskLimits asks every node for its limits. If one doesn't answer, the error's code is
// failure.Unavailable, and the limits are those of the others.
func AskLimits(o Options, top *replaypb.TopologyResponse) (l Limits, err error) {
	r, err := newRun(&o, top)
	if err != nil {
		return l, err
	}
	var silent error
	refused := 0
	for _, address := range r.nodes {
		err := l.ask(address, &o)
		if errors.Is(err, errPassword) {
			refused++
		}
		if err != nil {
			silent = failure.New(failure.Unavailable, "check that the node runs, and that its Redis port can be "+
				"reached",
				"the limits of node %s weren't checked: %w", address, err)
		}
	}
	if refused == len(r.nodes) {
		return l, wrongPassword(o.Namespace)
	}
	return l, silent
}

// ask lowers the limits to those of a node.
func (l *Limits) ask(address string, o *Options) error {
	s := startSender()
	defer s.stop()
	c, err := dial(address, o, s)
	if err != nil {
		return err
	}
	defer c.close()
	var config []string
	c.command("CONFIG", nil, []byte("GET"), []byte("*max-*")).texts = &config
	if err := c.wait(); err != nil {
		return err
	}
	limits := map[string]*int{
		"max-key-bytes": &l.Key, "max-subkey-bytes": &l.SubKey, "max-value-bytes": &l.Value, "max-batch": &l.Batch,
		"proto-max-bulk-len": &l.Event,
	}
	for i := 0; i+1 < len(config); i += 2 {
		n, err := strconv.Atoi(config[i+1])
		if limit := limits[config[i]]; limit != nil && err == nil && (*limit == 0 || n < *limit) {
			*limit = n
		}
	}
	return nil
}

// exceeded describes the first limit that some sizes exceed, or returns "". table is that of the
// keys in the target.
func (l *Limits) exceeded(s backupdir.Sizes, table string) string {
	if table != "" {
		s.Key += len(table) + len(":")
	}
	for _, rule := range []struct {
		what, setting string
		size, limit   int
	}{
		{"its name", "max_key_bytes", s.Key, l.Key},
		{"a field or member", "max_subkey_bytes", s.SubKey, l.SubKey},
		{"a value", "max_value_bytes", s.Value, l.Value},
		{"an argument", "max_value_bytes", max(s.Key, s.SubKey), l.Value},
		{"a part", "max_event_bytes", s.Key + s.Piece, l.Event},
	} {
		if rule.limit > 0 && rule.size > rule.limit {
			return fmt.Sprintf("%s has %d bytes, and %s is %d", rule.what, rule.size, rule.setting, rule.limit)
		}
	}
	return ""
}

// keyAt identifies a key by the number of its file and the offset of its first record.
type keyAt struct {
	file   int
	offset int64
}

// SkipTooLarge finds the keys that exceed o.Limits, calls found for each, and lets Run skip them. It
// reads only the files that have such a key. Keys that have expired don't count.
func (o *Options) SkipTooLarge(
	ctx context.Context, contents []backupdir.Content, found func(key []byte, why string),
) error {
	o.skipped = map[keyAt]bool{}
	for i, c := range contents {
		if o.Table != "" {
			c.Header.Table = o.Table
		}
		if o.Limits.exceeded(c.Largest, c.Header.Table) == "" {
			continue
		}
		if err := o.skipInFile(ctx, i, &c, found); err != nil {
			return err
		}
	}
	return nil
}

func (o *Options) skipInFile(ctx context.Context, file int, c *backupdir.Content, found func([]byte, string)) error {
	in, err := o.Backup.Open(&o.Backup.Files[file])
	if err != nil {
		return err
	}
	defer in.Close()
	at := keyAt{file: file}
	for ctx.Err() == nil {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if rec.Begins {
			at.offset = rec.Offset
		}
		var s backupdir.Sizes
		s.Add(c.Header.Type, rec)
		if why := o.Limits.exceeded(s, c.Header.Table); why != "" && !o.skipped[at] && !o.expired(rec) {
			o.skipped[at] = true
			found(c.Header.LogicalKey(nil, rec.Key), why)
		}
	}
	return ctx.Err()
}
