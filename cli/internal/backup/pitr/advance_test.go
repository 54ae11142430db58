//zankv:test system
package pitr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// moment is a time between two writes, the last backup before it, and the content then.
type moment struct {
	at   time.Time
	base *backupdir.Backup
	want map[string]string
}

func save(t *testing.T, s *pairtest.Side) *backupdir.Backup {
	t.Helper()
	top, err := s.Peer.Topology(pairtest.Context(t), pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	manifest, _, err := dump.Run(pairtest.Context(t), dump.Options{
		Nodes: []string{s.GRPC}, Namespace: pairtest.Namespace, Types: backupfmt.Types, Dir: filepath.Join(t.TempDir(), "data"), Now: time.Now, Say: func(line string) { t.Log(line) },
	}, top, &dump.Progress{})
	if err != nil {
		t.Fatal(err)
	}
	return open(t, manifest)
}

func open(t *testing.T, path string) *backupdir.Backup {
	t.Helper()
	b, err := backupdir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// versions returns the facts of a backup's strings.
func versions(t *testing.T, b *backupdir.Backup) map[string]backupfmt.Facts {
	t.Helper()
	all := map[string]backupfmt.Facts{}
	for i := range b.Files {
		in, err := b.Open(&b.Files[i])
		if err != nil {
			t.Fatal(err)
		}
		for err == nil && in.Header().Type == backupfmt.KV {
			var rec *backupfmt.Record
			if rec, err = in.Next(); err == nil {
				all[string(in.Header().LogicalKey(nil, rec.Key))] = rec.Facts
			}
		}
		if err != nil && !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		in.Close()
	}
	return all
}

// positions returns those at which a backup's partitions were cut.
func positions(b *backupdir.Backup) map[uint32]event.Position {
	all := map[uint32]event.Position{}
	for _, c := range b.Manifest.Cuts {
		all[c.Partition] = c.Position
	}
	return all
}

// alone is the record of a restore that replaces keys, and that nobody takes over.
type alone struct{ restore.Record }

func (alone) Confirm(context.Context) error { return nil }

// bring empties a cluster and restores a backup into it.
func bring(t *testing.T, s *pairtest.Side, b *backupdir.Backup) {
	t.Helper()
	if err := s.Client.FlushDB(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	top, err := s.Peer.Topology(pairtest.Context(t), pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	var progress restore.Progress
	contents, err := restore.Check(pairtest.Context(t), b, func(string) {}, &progress)
	if err == nil {
		o := restore.Options{Backup: b, Namespace: pairtest.Namespace, Now: time.Now, Record: alone{}}
		o.Say, o.Dial = func(line string) { t.Log(line) }, direct.Network(pairtest.Context(t))
		_, err = restore.Run(pairtest.Context(t), o, contents, top, &progress)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// archiveOf defines a changefeed into a folder and returns the folder.
func archiveOf(t *testing.T, s *pairtest.Side) string {
	t.Helper()
	client, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	folder := t.TempDir()
	spec := changefeed.Spec{ID: "archive", Namespace: pairtest.Namespace, SinkURI: "file://" + folder + "?segment-bytes=4KiB", From: "earliest", Heartbeat: changefeed.Duration(time.Second)}
	spec.SetDefaults()
	if _, err := client.Create(pairtest.Context(t), spec); err != nil {
		t.Fatal(err)
	}
	return folder
}

// A backup and the changes since give every later moment, as a client saw it.
func TestRandomMoments(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		r := rand.New(rand.NewPCG(seed, 0))
		a, b := pairtest.NewSide(t, "dc-a", 3), pairtest.NewSide(t, "dc-b", 2)
		folder := archiveOf(t, a)
		load := func(n int) {
			for range n {
				a.Client.Do(t.Context(), restoretest.Command(r)...) // wrong types are errors, and change nothing
			}
		}
		load(300)
		// A change of a bitmap names only the segments that it writes.
		a.Client.SetBit(t.Context(), "b:bits", 9000, 1)
		a.Client.SetBit(t.Context(), "b:bits", 90_000, 1)
		var base *backupdir.Backup
		var moments []moment
		for i := range testkit.Rounds(t, 30) {
			if i%15 == 0 {
				base = save(t, a)
				a.Client.SetBit(t.Context(), "b:bits", 9001, 1)
			}
			if i == 5 { // a range delete of keys from the backup and from the archive
				pairs := []any{"MSET"}
				for n := range 1001 {
					pairs = append(pairs, fmt.Sprint("a:{p}", n), "")
				}
				err := a.Client.Do(t.Context(), pairs...).Err()
				if err := errors.Join(err, a.Client.Do(t.Context(), "DELPREFIX", "a:").Err()); err != nil {
					t.Fatal(err)
				}
			}
			load(1 + r.IntN(60))
			moments = append(moments, moment{restoretest.Between(t), base, restoretest.Content(t, a.Client)})
		}
		// A change of the expiry alone leaves the version.
		pairtest.MustSet(t, a, "b:kept", "v")
		base = save(t, a)
		a.Client.PExpire(t.Context(), "b:kept", time.Hour)
		moments = append(moments, moment{restoretest.Between(t), base, restoretest.Content(t, a.Client)})
		fresh := save(t, a)
		load(1)
		early := time.Unix(0, base.Manifest.Cuts[0].Clock-1)
		o := Options{Base: base, Archive: &backupfmt.Archive{URI: folder}, Dir: filepath.Join(t.TempDir(), "last"), To: Moment{Time: moments[len(moments)-1].at}}
		testkit.Await(t, "the archive to reach the last moment", func() error {
			_, err := Make(pairtest.Context(t), o)
			return err
		})
		made := make([]*backupdir.Backup, len(moments))
		var group errgroup.Group
		group.SetLimit(4)
		for i, m := range moments {
			own := o
			own.Base, own.To, own.Dir, own.PartBytes = m.base, Moment{Time: m.at}, filepath.Join(t.TempDir(), fmt.Sprint(i)), int64(r.IntN(2)*2000)
			group.Go(func() error {
				result, err := Make(pairtest.Context(t), own)
				if err == nil {
					made[i], err = backupdir.Open(result.Manifest)
				}
				if err == nil && i%2 == 0 { // the same moment by its positions
					own.To, own.Dir = Moment{Positions: positions(made[i])}, own.Dir+"-again"
					if result, err = Make(pairtest.Context(t), own); err == nil {
						made[i], err = backupdir.Open(result.Manifest)
					}
				}
				if err != nil {
					return fmt.Errorf("seed %d, moment %d: %w", seed, i, err)
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		for i, m := range moments {
			cuts := made[i].Manifest.Cuts
			if keys := cuts[0].Keys + cuts[1].Keys + cuts[2].Keys; keys != made[i].Manifest.Keys() {
				t.Errorf("the partitions have %d keys, the files %d", keys, made[i].Manifest.Keys())
			}
			bring(t, b, made[i])
			restoretest.Same(t, fmt.Sprintf("seed %d, moment %d", seed, i), restoretest.Content(t, b.Client), m.want)
			if t.Failed() {
				break
			}
		}

		if got, want := versions(t, made[len(made)-1]), versions(t, fresh); !maps.Equal(got, want) {
			t.Errorf("the strings have the facts %v, want %v", got, want)
		}

		o.Only, o.Dir = Only{"a"}, filepath.Join(t.TempDir(), "only")
		result, err := Make(pairtest.Context(t), o)
		if err != nil {
			t.Fatal(err)
		}
		bring(t, b, open(t, result.Manifest))
		want := map[string]string{}
		for key, value := range moments[len(moments)-1].want {
			if strings.HasPrefix(key, "a:") {
				want[key] = value
			}
		}
		restoretest.Same(t, "one table", restoretest.Content(t, b.Client), want)

		// The backup of a table stays one.
		table := *base.Manifest
		name := "b"
		table.Table, o.Only, o.To, o.Dir = &name, Only{}, Moment{Time: moments[len(moments)-1].at}, filepath.Join(t.TempDir(), "table")
		o.Base = &backupdir.Backup{Dir: base.Dir, Manifest: &table, Files: base.Files}
		if result, err = Make(pairtest.Context(t), o); err != nil {
			t.Fatal(err)
		}
		for _, f := range open(t, result.Manifest).Files {
			if !strings.HasSuffix(f.Name, ":default:b.db") {
				t.Errorf("the backup of table b has %s", f.Name)
			}
		}
		o.Base = &backupdir.Backup{Dir: base.Dir, Manifest: base.Manifest, Files: base.Files[:1]}
		if _, err := Make(pairtest.Context(t), o); failure.Of(err).Code != failure.Invalid || !strings.Contains(err.Error(), "the whole backup") {
			t.Error(err)
		}
		o.Base = base

		o.To = Moment{Time: early}
		if _, err := Make(pairtest.Context(t), o); failure.Of(err).Code != failure.Invalid || !strings.Contains(err.Error(), "the backup is from ") {
			t.Error(err)
		}
		o.To = Moment{Positions: positions(moments[0].base)}
		if _, err := Make(pairtest.Context(t), o); failure.Of(err).Code != failure.Invalid || !strings.Contains(err.Error(), "the backup of partition ") {
			t.Error(err)
		}
		o.To, o.Archive = Moment{}, &backupfmt.Archive{URI: t.TempDir()}
		if _, err := Make(pairtest.Context(t), o); failure.Of(err).Code != failure.NotFound {
			t.Error(err)
		}
	})
}
