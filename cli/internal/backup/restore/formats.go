package restore

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// laterKinds are the kinds of data that not every format of events has.
var laterKinds = []struct {
	name    string
	until   func(*backupdir.Lifetimes) int64
	payload func() []byte
}{
	{"streams", func(l *backupdir.Lifetimes) int64 { return l.Streams }, func() []byte {
		state, rows, _ := new(rdb.Stream).Rows() // an empty stream is valid
		w := rdb.BeginRows(nil, event.TypeStream, 0, state, uint64(len(rows)))
		for _, row := range rows {
			w.String(row.Sub)
			w.String(row.Value)
		}
		return w.End()
	}},
	{"JSON documents", func(l *backupdir.Lifetimes) int64 { return l.JSON }, func() []byte {
		w := rdb.Begin(nil, event.TypeJSON, 0)
		w.Value(event.TypeJSON, []byte("0"))
		return w.End()
	}},
	{"fields that expire", func(l *backupdir.Lifetimes) int64 { return l.ExpiringFields }, func() []byte {
		w := rdb.BeginFields(nil, 1)
		w.Item(event.TypeHash, []byte("f"), nil, 1)
		return w.End()
	}},
}

// CheckFormats returns an error unless the namespace in o takes all kinds of data in some files. Keys
// that have expired don't count. If no answer comes, the error's code is failure.Unavailable.
//
// It restores an expired key of each kind, which nodes of every release check and then drop.
func CheckFormats(o Options, contents []backupdir.Content, top *replaypb.TopologyResponse) error {
	r, err := newRun(&o, top)
	if err != nil {
		return err
	}
	var refused []string
	var answer error
	now := o.Now().UnixMilli()
	defer r.disconnect() // a failed attempt to connect has started the sender, too
	for _, kind := range laterKinds {
		if !slices.ContainsFunc(contents, func(c backupdir.Content) bool { return kind.until(&c.Lifetimes) > now }) {
			continue
		}
		err := r.connectUpTo(1)
		if err != nil && failure.Of(err).Code == failure.Invalid {
			return err
		}
		if err == nil {
			r.conns[0].command("RESTORE", nil, []byte(rand.Text()), []byte("1"), kind.payload(), []byte("ABSTTL"))
			err = r.conns[0].wait()
			r.disconnect()
		}
		if _, silent := errors.AsType[*passing](err); silent {
			return failure.New(failure.Unavailable, "check that all partitions have a leader",
				"it wasn't checked whether %s takes %s: %w", o.Namespace, kind.name, err)
		}
		if err != nil {
			refused, answer = append(refused, kind.name), err
		}
	}
	if refused == nil {
		return nil
	}
	return failure.New(failure.Refused, "upgrade the cluster and its formats, or restore other tables with --only",
		"namespace %s of cluster %s takes no %s; nothing was written: %w",
		o.Namespace, top.Cluster, strings.Join(refused, ", no "), answer)
}
