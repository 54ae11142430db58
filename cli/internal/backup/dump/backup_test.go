//zankv:test system
package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedtest"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/processes"
)

var today = time.Date(2026, 12, 23, 2, 0, 0, 0, time.UTC)

// world is a namespace whose partitions are served, and the options to back it up.
type world struct {
	Options
	histories []*feedtest.History
	top       *replaypb.TopologyResponse
	said      []string
}

func newWorld(t *testing.T, histories ...*feedtest.History) *world {
	w := &world{histories: histories, top: &replaypb.TopologyResponse{Cluster: "dc-a", Hash: "crc16"}}
	for i := range histories {
		w.top.Partitions = append(w.top.Partitions, &replaypb.Partition{Number: uint32(i)})
	}
	w.Options = Options{
		Namespace: "default", Types: backupfmt.Types, Dir: filepath.Join(t.TempDir(), "data"), Version: "1.0",
		Now: func() time.Time { return today }, Say: func(line string) { w.said = append(w.said, line) },
	}
	w.serve(t, nil)
	return w
}

// serve starts new replicas of the partitions. before changes them before they serve.
func (w *world) serve(t *testing.T, before func(replicas []*feedtest.Replica)) {
	n := feedtest.NewNamespace(t, w.histories...)
	if before != nil {
		before(n.Replicas)
	}
	w.Nodes = []string{n.Address}
}

func (w *world) run(t *testing.T) (manifest string, m *backupfmt.Manifest, err error) {
	t.Helper()
	return Run(t.Context(), w.Options, w.top, &Progress{})
}

// text returns the content of a backup as text, sorted.
func text(t *testing.T, path string) string {
	t.Helper()
	b, err := backupdir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for i := range b.Files {
		if _, err := b.Check(&b.Files[i], func(int64) {}); err != nil {
			t.Fatal(err)
		}
		in, err := b.Open(&b.Files[i])
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		for {
			rec, err := in.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(backupfmt.AppendText(nil, in.Header(), rec))) {
				lines = append(lines, in.Header().Type.String()+" "+line)
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// collections returns a partition with a key of each type, and a string that expires.
func collections(partition uint32) *feedtest.History {
	h := feedtest.NewHistoryOf(partition)
	h.SetID(event.History(7 + partition))
	h.FillCollections(2, 14)
	v := event.Version{Time: feedtest.StartTime, Cluster: 1}
	h.Append(2, &event.Event{Time: feedtest.StartTime, Term: 2, Wall: 1000, Mutations: []event.Mutation{
		{Op: event.OpSet, Type: event.TypeString, Key: []byte("s:1"), Value: []byte("x"), Version: v, Floor: v, ExpiryVersion: v, ExpireAt: 5000, Command: "set"},
	}})
	return h
}

// six returns a partition with six strings.
func six(partition uint32) *feedtest.History {
	h := feedtest.NewHistoryOf(partition)
	for i := range 6 {
		h.Set(2, fmt.Sprintf("p%d:%d", partition, i), "v")
	}
	return h
}

func TestEverything(t *testing.T) {
	plain := feedtest.NewHistoryOf(1)
	plain.Set(2, "a/b c:1", "odd")
	plain.Set(2, "plain", "without a table")
	plain.Set(2, ":empty", "table")
	written := event.Version{Time: feedtest.StartTime + int64(time.Hour), Cluster: 1}
	plain.Append(2, &event.Event{Time: written.Time, Term: 2, Mutations: []event.Mutation{{
		Op: event.OpSet, Type: event.TypeJSON, Key: []byte("doc"), Value: []byte(`{"a":1}`), Version: written, Floor: written, ExpiryVersion: written,
	}}})
	plain.Append(2, &event.Event{Time: written.Time + 1, Term: 2, Mutations: []event.Mutation{{
		Op: event.OpXSet, Type: event.TypeStream, Key: []byte("jobs"), Value: []byte("0-0"), Version: event.Version{Time: feedtest.StartTime, Cluster: 1},
		Elements: []event.Element{{Sub: event.StreamID{}.AppendSub(nil), Value: []byte{0}}}, Generation: 1, Count: 1,
	}}})
	w := newWorld(t, collections(0), plain)
	manifest, m, err := w.run(t)
	if err != nil {
		t.Fatal(err)
	}
	if m.Format != 2 {
		t.Errorf("format %d: older programs would restore a backup with a stream", m.Format)
	}
	bits := make([]byte, 1000)
	bits[event.SegmentBytes+1] = 1
	want := fmt.Sprintf(`hash hash:0 name = "of name"
kv "a/b c:1" = "odd"
kv :empty = "table"
kv bitmap:0 = %q
kv doc = "{\"a\":1}"
kv plain = "without a table"
kv s:1 = "x"
kv s:1 expires 1970-01-01T00:00:05Z
list list:0 between
list list:0 first
set set:0 "\xff"
stream jobs 0-0 ""
stream jobs state 0-0
zset zset:0 +Inf`, bits)
	want = strings.Replace(want, "zset zset:0 +Inf", "zset zset:0 -0.5 one\nzset zset:0 1.5 three\n", 1)
	if got := text(t, w.Dir); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if manifest != filepath.Join(w.Dir, "all:2026-12-23:default:.json") || m.Keys() != 11 || m.Partitions != 2 || len(m.Cuts) != 2 {
		t.Errorf("%s: %+v", manifest, m)
	}
	for i, h := range w.histories {
		last, cut := h.Stamps()[len(h.Stamps())-1], m.Cuts[i]
		if cut.Partition != uint32(i) || cut.Position != last.Position || cut.Chain != last.Chain || cut.History != last.History {
			t.Errorf("partition %d: %+v, want %+v", i, cut, last)
		}
	}
	names, err := filepath.Glob(filepath.Join(w.Dir, "*"))
	if err != nil || len(names) != 20 { // 9 files with their facts, the manifest and the lock
		t.Errorf("%q, %v", names, err)
	}
}

func TestSelection(t *testing.T) {
	one, two := feedtest.NewHistoryOf(0), feedtest.NewHistoryOf(1)
	for _, key := range []string{"users9", "users9\xff\xff\xff\xff\xff", "users:", "users:1", "users;", "user:1", "users"} {
		one.Set(2, key, "v")
	}
	two.Set(2, "users:2", "v")
	two.FillCollections(2, 14)
	w := newWorld(t, one, two)
	w.Table = "users"
	manifest, m, err := w.run(t)
	if err != nil || m.Table == nil || *m.Table != "users" {
		t.Fatalf("%+v, %v", m, err)
	}
	if got := text(t, manifest); got != "kv users: = \"v\"\nkv users:1 = \"v\"\nkv users:2 = \"v\"\n" {
		t.Errorf("a table:\n%s", got)
	}
	w.Table, w.Types = "", []backupfmt.Type{backupfmt.Set, backupfmt.List}
	if manifest, _, err = w.run(t); err != nil || filepath.Base(manifest) != "set+list:2026-12-23:default:.json" {
		t.Fatal(manifest, err)
	}
	if got := text(t, manifest); got != "list list:0 between\nlist list:0 first\nset set:0 \"\\xff\"\n" {
		t.Errorf("two types:\n%s", got)
	}
}

// More tables than there may be files for share the files without a table.
func TestManyTables(t *testing.T) {
	one, two := feedtest.NewHistoryOf(0), feedtest.NewHistoryOf(1)
	var want []string
	for i := range maxTables + 50 {
		for j, h := range []*feedtest.History{one, two} {
			key := fmt.Sprintf("t%04d:%d", i, j)
			h.Set(2, key, "v")
			want = append(want, fmt.Sprintf("kv %s = \"v\"\n", key))
		}
	}
	w := newWorld(t, one, two)
	_, m, err := w.run(t)
	if err != nil {
		t.Fatal(err)
	}
	if got := text(t, w.Dir); got != strings.Join(want, "") || len(m.Files) != maxTables+1 {
		t.Errorf("%d files, %d bytes of text, want %d", len(m.Files), len(got), len(strings.Join(want, "")))
	}
}

// If a partition can't be read, the others aren't read again by the next run.
func TestContinue(t *testing.T) {
	w := newWorld(t, collections(0), six(1), six(2))
	w.serve(t, func(r []*feedtest.Replica) { r[1].StateCalls = 1 })
	w.Parallel = 1
	if _, _, err := w.run(t); err == nil {
		t.Fatal("a snapshot that always breaks off was enough")
	}
	if len(w.said) != attempts-1 || !strings.Contains(w.said[0], "partition 1 is read again from its beginning") {
		t.Errorf("%q", w.said)
	}
	if b, err := backupdir.Open(w.Dir); err == nil || !strings.Contains(err.Error(), "isn't complete") {
		t.Errorf("a backup without its manifest: %+v, %v", b, err)
	}
	if err := notIn(w.Dir, "part-"); err != nil {
		t.Error(err)
	}
	w.said = nil
	// A killed run may have appended a part of another partition.
	f, err := os.OpenFile(filepath.Join(w.Dir, "all:2026-12-23:default:.partial", "hash:2026-12-23:default:hash.db"), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = f.WriteString("half a partition")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	// Partition 0 has another state now. The backup keeps the one that it has.
	w.histories[0].Set(2, "later:1", "v")
	w.serve(t, nil)
	manifest, m, err := w.run(t)
	if err != nil {
		t.Fatal(err)
	}
	if len(w.said) != 1 || !strings.Contains(w.said[0], "1 of 3 partitions are complete") {
		t.Errorf("%q", w.said)
	}
	if got := text(t, manifest); strings.Contains(got, "later") || strings.Count(got, "\n") != 21 || m.Keys() != 18 {
		t.Errorf("%d keys:\n%s", m.Keys(), got)
	}
	if err := notIn(w.Dir, workEnd); err != nil {
		t.Error(err)
	}
}

// A replica that lags doesn't serve a backup that lacks earlier writes.
func TestLaggingReplica(t *testing.T) {
	h := six(0)
	w := newWorld(t, h)
	w.AtLeast = []event.Position{h.Stamps()[5].Position}
	w.serve(t, func(r []*feedtest.Replica) { r[0].Hold(3) })
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, m, err := Run(ctx, w.Options, w.top, &Progress{}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%+v, %v", m, err)
	}
	w.serve(t, nil)
	if _, m, err := w.run(t); err != nil || m.Keys() != 6 {
		t.Errorf("%+v, %v", m, err)
	}
}

// notIn returns an error if a name below a folder contains a word.
func notIn(dir, word string) error {
	return filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if strings.Contains(filepath.Base(path), word) {
			err = errors.Join(err, fmt.Errorf("%s is left", path))
		}
		return err
	})
}

// interrupt makes a backup that lacks partition 1.
func interrupt(t *testing.T, w *world) (folder string) {
	t.Helper()
	w.serve(t, func(r []*feedtest.Replica) { r[1].StateCalls = 1 })
	w.Parallel = 1
	if _, _, err := w.run(t); err == nil {
		t.Fatal("the backup is complete")
	}
	w.serve(t, nil)
	w.said = nil
	return filepath.Join(w.Dir, "all:2026-12-23:default:.partial")
}

// A run that is killed at its first partition leaves files that its state doesn't know.
func TestLeftFile(t *testing.T) {
	w := newWorld(t, collections(0), six(1))
	left := filepath.Join(interrupt(t, w), "kv:2026-12-23:default:p1.db")
	if err := errors.Join(os.WriteFile(left, []byte("half a partition"), 0o644), os.WriteFile(backupfmt.FactsName(left), []byte("half"), 0o644)); err != nil {
		t.Fatal(err)
	}
	manifest, m, err := w.run(t)
	if err != nil {
		t.Fatal(err)
	}
	if got := text(t, manifest); strings.Count(got, "\n") != 15 || m.Keys() != 12 {
		t.Errorf("%d keys:\n%s", m.Keys(), got)
	}
}

// The partition of which the most has come writes to the files. A complete one is next, whatever the
// others offer.
func TestTurn(t *testing.T) {
	turn := newTurn()
	if !turn.offer(0, 0) || turn.offer(1, 0.5) || turn.offer(2, 0.9) {
		t.Fatal("not the first partition alone has the turn")
	}
	turn.leave(0, true)
	if turn.offer(1, 0.6) {
		t.Error("partition 1 goes before 2, which has more")
	}
	if !turn.offer(2, 0.9) {
		t.Error("partition 2 doesn't get the turn")
	}
	waited := make(chan struct{})
	go func() {
		turn.wait(1)
		close(waited)
	}()
	for complete := false; !complete; {
		turn.mu.Lock()
		complete = turn.shares[1] > 1
		turn.mu.Unlock()
	}
	turn.leave(2, true)
	if turn.offer(3, 1) {
		t.Error("a partition went before a complete one")
	}
	<-waited
}

func TestBeginAnew(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, w *world, folder string)
		said   string
	}{
		"a damaged file": {func(t *testing.T, _ *world, folder string) {
			if err := os.Truncate(filepath.Join(folder, "hash:2026-12-23:default:hash.db"), 30); err != nil {
				t.Fatal(err)
			}
		}, "hash:2026-12-23:default:hash.db is damaged"},
		"a damaged state": {func(t *testing.T, _ *world, folder string) {
			if err := os.WriteFile(filepath.Join(folder, stateName), []byte("{"), 0o644); err != nil {
				t.Fatal(err)
			}
		}, ""},
		"a day later":       {func(_ *testing.T, w *world, _ string) { w.Now = func() time.Time { return today.Add(23 * time.Hour) } }, ""},
		"another namespace": {func(_ *testing.T, w *world, _ string) { w.top.Hash = "murmur3" }, "the namespace was recreated"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, collections(0), six(1))
			c.change(t, w, interrupt(t, w))
			w.histories[0].Set(2, "later:1", "v")
			manifest, m, err := w.run(t)
			if err != nil {
				t.Fatal(err)
			}
			if got := text(t, manifest); !strings.Contains(got, "later") || m.Keys() != 13 {
				t.Errorf("%d keys:\n%s", m.Keys(), got)
			}
			if said := strings.Join(w.said, "\n"); !strings.Contains(said, c.said) || (said == "") != (c.said == "") {
				t.Errorf("said %q, want %q", said, c.said)
			}
			if err := notIn(w.Dir, workEnd); err != nil {
				t.Error(err)
			}
		})
	}
}

// A run that breaks off while the files are moved is completed by the next one, on the same day or
// later.
func TestBreakWhileMoving(t *testing.T) {
	for _, later := range []time.Duration{time.Minute, 24 * time.Hour} {
		w := newWorld(t, collections(0))
		obstacle := filepath.Join(w.Dir, "set:2026-12-23:default:set.db")
		calls := 0
		w.Now = func() time.Time {
			if calls++; calls == 3 { // for the beginning, the partition, and the end
				if err := os.Mkdir(obstacle, 0o755); err != nil {
					t.Error(err)
				}
			}
			return today
		}
		if _, _, err := w.run(t); err == nil || calls != 3 {
			t.Fatalf("%d calls: %v", calls, err)
		}
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		w.Now = func() time.Time { return today.Add(later) }
		if _, m, err := w.run(t); err != nil || m.Keys() != 6 {
			t.Fatalf("%+v, %v", m, err)
		}
		for day := today; !day.After(today.Add(later)); day = day.Add(24 * time.Hour) {
			if got := text(t, filepath.Join(w.Dir, "all:"+day.Format(time.DateOnly)+":default:.json")); strings.Count(got, "\n") != 9 {
				t.Errorf("%s:\n%s", day, got)
			}
		}
		if err := notIn(w.Dir, workEnd); err != nil {
			t.Error(err)
		}
	}
}

func TestRefuse(t *testing.T) {
	w := newWorld(t, collections(0))
	if _, _, err := w.run(t); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadDir(w.Dir)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(what string, code failure.Code, text string) {
		t.Helper()
		_, _, err := w.run(t)
		if f, ok := errors.AsType[*failure.Failure](err); !ok || f.Code != code || !strings.Contains(f.Message, text) || strings.Contains(f.Message, "\n") {
			t.Errorf("%s: %v", what, err)
		}
		if after, err := os.ReadDir(w.Dir); err != nil || len(after) != len(before) {
			t.Errorf("%s: %v, %v", what, after, err)
		}
	}
	refused("a second backup", failure.Exists, "there is a backup of 2026-12-23 already")
	w.Table = "hash"
	refused("a part of it", failure.Exists, "hash:2026-12-23:default:hash.db")
	w.Now = func() time.Time { return today.AddDate(0, 0, -2) }
	refused("a clock that moved back", failure.Refused, "this machine's clock says 2026-12-21, but ")
	w.Now = func() time.Time { return today.AddDate(0, 0, 1) }
	unlock, err := backupdir.Lock(w.Dir)
	if err != nil {
		t.Fatal(err)
	}
	refused("a second run", failure.Conflict, "another run is writing to ")
	unlock()
	if _, _, err := w.run(t); err != nil {
		t.Error(err)
	}
}

func TestFullDisk(t *testing.T) {
	h := feedtest.NewHistoryOf(0)
	for i := range 64 {
		h.Set(2, fmt.Sprintf("t:%d", i), strings.Repeat("v", 4096))
	}
	w := newWorld(t, h)
	disk, err := processes.NewDisk(filepath.Join(t.TempDir(), "disk"), 4<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	w.Dir = disk.Path(filepath.Join(disk.Dir, "data"))
	if err := os.Mkdir(w.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(w.Dir, "rest"), make([]byte, 128<<10), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := disk.Fill(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(w.Dir, "rest")); err != nil {
		t.Fatal(err)
	}
	_, _, err = w.run(t)
	if f := failure.Of(err); !strings.Contains(f.Message, "no space left on device") || !strings.Contains(f.Action, "repeat the command") {
		t.Errorf("%v", err)
	}
	if err := notIn(w.Dir, "part-"); err != nil {
		t.Error(err)
	}
	if err := disk.Free(); err != nil {
		t.Fatal(err)
	}
	if _, m, err := w.run(t); err != nil || m.Keys() != 64 {
		t.Errorf("%+v, %v", m, err)
	}
}
