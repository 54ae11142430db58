package archive

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// bucketLife is an owner that archives a stream in a bucket: see life.
type bucketLife struct {
	u    *uploader
	next int
}

func partitionIn(t *testing.T, uri string) *s3.Bucket {
	t.Helper()
	b, err := openBucket(s3.Join(uri, "default-3"), 0)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func beginBucketLife(t *testing.T, s *Sink, b *s3.Bucket, epoch uint64, units []streamtest.Unit) *bucketLife {
	t.Helper()
	d := inBucket(t.Context(), b)
	parts, err := d.owned(epoch)
	if err != nil {
		t.Fatal(err)
	}
	end, err := s.end(&d, parts)
	if err != nil {
		t.Fatal(err)
	}
	l := &bucketLife{}
	for i := range units {
		if m := units[i].Messages; bytes.Equal(m[len(m)-1].Value, end.line) {
			l.next = i + 1
		}
	}
	if l.u, err = s.beginUpload(t.Context(), b, epoch, end, false); err != nil {
		t.Fatal(err)
	}
	l.u.keeper.close() // tests make its passes
	return l
}

// write appends n units in batches that may end within a unit.
func (l *bucketLife) write(t *testing.T, units []streamtest.Unit, n int, rng *rand.Rand) {
	t.Helper()
	var b message.Batch
	end := min(l.next+n, len(units))
	for ; l.next < end; l.next++ {
		u := &units[l.next]
		for i := range u.Messages {
			b.Messages = append(b.Messages, u.Messages[i])
			if i == len(u.Messages)-1 {
				b.Last = u.Reached
			} else if rng.IntN(4) > 0 {
				continue
			}
			if err := l.u.Append(t.Context(), &b); err != nil {
				t.Fatal(err)
			}
			b.Messages = b.Messages[:0]
		}
	}
}

func bucketSink(t *testing.T, uri string) *Sink {
	t.Helper()
	s, err := New(specOf(uri), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func bucketUnits(t *testing.T, uri string, units []streamtest.Unit) int {
	t.Helper()
	r, err := Open(uri, "default", 3, ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return wholeUnits(t, units, linesOf(t, r))
}

// TestBucketOwnersAtOnce lets owners write on after others took over, and keepers merge meanwhile.
// The stream must contain exactly the data of the current owners.
//
//zankv:test release
func TestBucketOwnersAtOnce(t *testing.T) {
	server := s3test.Start(t)
	units := streamtest.New(2).Fill(200, true).Units
	for seed := range testkit.Seeds(t, 4) {
		uri := server.URI("at once") + "&segment-bytes=8KiB"
		if seed%2 == 1 {
			uri += "&compression=none"
		}
		uri = strings.Replace(uri, "once", string(rune('a'+seed)), 1)
		rng := rand.New(rand.NewPCG(seed, 2))
		b := partitionIn(t, uri)
		lives := []*bucketLife{beginBucketLife(t, bucketSink(t, uri), b, 1, units)}
		for range 30 {
			switch newest := len(lives) - 1; rng.IntN(6) {
			case 0:
				l := beginBucketLife(t, bucketSink(t, uri), b, uint64(newest+2), units)
				if l.next != lives[newest].next {
					t.Fatalf("seed %d: an owner continues at %d, want %d", seed, l.next, lives[newest].next)
				}
				lives = append(lives, l)
			case 1:
				if err := lives[rng.IntN(newest+1)].u.keeper.pass(t.Context()); err != nil {
					t.Fatal(err)
				}
			default:
				l := lives[max(newest-rng.IntN(3)/2, 0)]
				l.write(t, units, 1+rng.IntN(6), rng)
			}
		}
		if n := bucketUnits(t, uri, units); n != lives[len(lives)-1].next {
			t.Fatalf("seed %d: %d units, want %d", seed, n, lives[len(lives)-1].next)
		}
	}
}

// age makes the segments of a partition two hours old, but for the newest one.
func age(t *testing.T, server *s3test.Server, prefix string, names []string) {
	t.Helper()
	old := time.Now().Add(-2 * time.Hour)
	for _, name := range names[:len(names)-1] {
		if err := os.Chtimes(filepath.Join(server.Folder, s3test.Bucket, prefix, "default-3", name), old, old); err != nil {
			t.Fatal(err)
		}
	}
}

func segmentNames(t *testing.T, b *s3.Bucket) (names []string) {
	t.Helper()
	all, err := b.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		names = append(names, e.Name)
	}
	return names
}

// TestForeignSegmentsAreMergedLate checks that an owner leaves its predecessor's segments alone while
// a third one may rely on another part of them.
//
//zankv:test release
func TestForeignSegmentsAreMergedLate(t *testing.T) {
	server := s3test.Start(t)
	units := streamtest.New(21).Fill(60, false).Units
	uri := server.URI("foreign")
	b := partitionIn(t, uri)
	beginBucketLife(t, bucketSink(t, uri), b, 1, units).write(t, units, 50, rand.New(rand.NewPCG(1, 1)))
	next := beginBucketLife(t, bucketSink(t, uri), b, 2, units)
	next.write(t, units, 1, rand.New(rand.NewPCG(1, 1)))
	before := segmentNames(t, b)
	for _, late := range []bool{false, true} {
		if late {
			age(t, server, "foreign", before)
		}
		if err := next.u.keeper.pass(t.Context()); err != nil {
			t.Fatal(err)
		}
		if merged := len(segmentNames(t, b)) > len(before); merged != late {
			t.Errorf("after an hour: %t; merged: %t", late, merged)
		}
	}
}

// TestMerging checks that merged segments replace the small ones, which stay for an hour, and that a
// reader that has listed those continues after they are gone.
//
//zankv:test release
func TestMerging(t *testing.T) {
	server := s3test.Start(t)
	s := streamtest.New(21).Fill(150, false)
	uri := server.URI("merged") + "&segment-bytes=64KiB"
	b := partitionIn(t, uri)
	l := beginBucketLife(t, bucketSink(t, uri), b, 1, s.Units)
	l.write(t, s.Units, len(s.Units), rand.New(rand.NewPCG(1, 1)))
	list := func() []string { return segmentNames(t, b) }
	early, err := Open(uri, "default", 3, ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	small := list()
	pass := func() {
		t.Helper()
		if err := l.u.keeper.pass(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	pass()
	merged := list()
	if len(merged) <= len(small) || len(merged) > len(small)+len(small)/4 {
		t.Fatalf("%d segments became %d", len(small), len(merged))
	}
	pass()
	if again := list(); len(again) != len(merged) {
		t.Fatalf("another pass makes %d of %d segments", len(again), len(merged))
	}
	age(t, server, "merged", merged)
	pass()
	if left := list(); len(left) > 20 {
		t.Fatalf("%d segments are left of %d: %q", len(left), len(merged), left)
	}
	if n := bucketUnits(t, uri, s.Units); n != len(s.Units) {
		t.Fatalf("%d units of %d", n, len(s.Units))
	}
	if n := wholeUnits(t, s.Units, linesOf(t, early)); n != len(s.Units) {
		t.Fatalf("a reader from before has %d units of %d", n, len(s.Units))
	}
	r, err := Open(uri, "default", 3, ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(s.Units); i += 7 {
		at := s.Units[i].Reached
		wantEvents(t, r, changefeed.Place{After: at.Position, Chain: at.Chain, ChainKnown: true}, s.Units[i+1:], s.Names)
	}
}

// TestBucketRetention checks that the oldest segments are removed, and that the rest can be read.
//
//zankv:test release
func TestBucketRetention(t *testing.T) {
	server := s3test.Start(t)
	units := streamtest.New(22).Fill(120, false).Units
	uri := server.URI("kept") + "&compression=none&segment-bytes=4KiB&keep-bytes=20KiB"
	b := partitionIn(t, uri)
	l := beginBucketLife(t, bucketSink(t, uri), b, 1, units)
	l.write(t, units, len(units), rand.New(rand.NewPCG(1, 1)))
	if err := l.u.keeper.pass(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, err := Open(uri, "default", 3, ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got := linesOf(t, r); len(got) > 20<<10 || len(got) < 10<<10 || !bytes.HasSuffix(joined(units), got) {
		t.Errorf("%d bytes are left, and they are the stream's end: %t", len(got), bytes.HasSuffix(joined(units), got))
	}
}

// TestWeekInBucket merges a week of uploads by calculation, and counts what a reader finds.
//
//zankv:test system norace
func TestWeekInBucket(t *testing.T) {
	const most = 16 << 20
	for _, size := range []int64{300, 20 << 10, 1 << 20} { // only heartbeats; 4 and 200 KiB/s
		var parts []part
		var offset, written int64
		listed := 0
		began := time.Unix(0, 0)
		for i := range 7 * 24 * 3600 / 5 {
			p := part{segment: segment{key: key{1, uint64(i + 1)}, inBucket: true, offset: offset, modified: began.Add(time.Duration(i) * 5 * time.Second)}, bytes: size}
			offset += size
			parts = append(parts, p)
			for i%(4*mergeFactor) == 0 {
				from, to := neighbours(parts, most, DefaultSegmentAge, func(*part) bool { return true })
				if from == to {
					break
				}
				merged := parts[from]
				merged.key, merged.modified, merged.bytes = parts[to-1].key, p.modified, 0
				for _, p := range parts[from:to] {
					merged.bytes += p.bytes
				}
				written += merged.bytes
				parts = append(parts[:from], append([]part{merged}, parts[to:]...)...)
			}
			listed = max(listed, len(parts))
		}
		t.Logf("%d B every 5 s: at most %d segments for %d MiB, each byte merged %.1f times", size, listed, offset>>20, float64(written)/float64(offset))
		if full := int(offset / (most / 4)); listed > 200+full || written > 5*offset {
			t.Errorf("%d B every 5 s: %d segments, %d bytes written for %d", size, listed, written, offset)
		}
	}
}

// TestBucketResume closes the real sink's writer after some units and continues with another one.
// Uploads that fail meanwhile lose nothing that was acknowledged.
//
//zankv:test release
func TestBucketResume(t *testing.T) {
	ctx := t.Context()
	server := s3test.Start(t)
	s := streamtest.New(31).Fill(30, false)
	uri := server.URI("a b/{cluster}") + "&upload-every=100ms"
	sink := bucketSink(t, uri)
	place := strings.Replace(uri, "%7Bcluster%7D", "dc-a", 1)
	for i := 0; i < len(s.Units); i += 3 {
		w, err := sink.Open(ctx, changefeed.Target{Spec: specOf(""), Cluster: "dc-a", Partition: 3, Partitions: 4, Epoch: uint64(1 + i/6)})
		if err != nil {
			t.Fatal(err)
		}
		if r := w.Resume(); i > 0 && (!r.Known || r.After != s.Units[i-1].Reached.Position || r.Chain != s.Units[i-1].Reached.Chain) {
			t.Fatalf("unit %d: %+v", i, r)
		}
		last := min(i+3, len(s.Units)) - 1
		for j := i; j <= last; j++ {
			if u := &s.Units[j]; u.Event != nil {
				err = errors.Join(err, w.Event(ctx, &u.Stamp, u.Event, s.Names))
			} else {
				err = errors.Join(err, w.Heartbeat(ctx, u.Reached.Position, &u.Stamp, u.Reached.Time))
			}
		}
		if err = errors.Join(err, w.Flush(ctx)); err != nil {
			t.Fatal(err)
		}
		streamtest.AwaitTime(t, w, s.Units[last].Reached.Time)
		if err := errors.Join(w.Err(), w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if n := bucketUnits(t, place, s.Units); n != len(s.Units) {
		t.Fatalf("%d units of %d", n, len(s.Units))
	}
	found, err := Partitions(strings.Replace(place, "&upload-every=100ms", "", 1))
	if err != nil || len(found) != 1 || found[0] != (Partition{"default", 3}) {
		t.Fatalf("%v, %v", found, err)
	}
	if _, err := Open(place, "default", 4, ReadOptions{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a partition that isn't there: %v", err)
	}
	// A copy in a folder is an archive, too.
	copied, err := OpenFolder(filepath.Join(server.Folder, s3test.Bucket, "a b", "dc-a", "default-3"))
	if err != nil {
		t.Fatal(err)
	}
	if n := wholeUnits(t, s.Units, linesOf(t, copied)); n != len(s.Units) {
		t.Fatalf("a copy has %d units of %d", n, len(s.Units))
	}
}

// TestLateUpload lets an upload arrive after the same owner's next life has begun. The stream must not
// have its content twice.
//
//zankv:test release
func TestLateUpload(t *testing.T) {
	server := s3test.Start(t)
	units := streamtest.New(21).Fill(40, false).Units
	uri := server.URI("late")
	b := partitionIn(t, uri)
	rng := rand.New(rand.NewPCG(1, 1))
	first := beginBucketLife(t, bucketSink(t, uri), b, 1, units)
	first.write(t, units, 20, rng)
	next := beginBucketLife(t, bucketSink(t, uri), b, 1, units)
	first.write(t, units, 1, rng)
	if n := bucketUnits(t, uri, units); n != 21 {
		t.Errorf("%d units, want 21", n)
	}
	next.write(t, units, len(units), rng)
	if n := bucketUnits(t, uri, units); n != len(units) {
		t.Errorf("%d units of %d", n, len(units))
	}
}

// TestIncompleteEventWaits checks that a segment never ends within an event, unless a filter leaves
// gaps: then the rest may never come.
//
//zankv:test release
func TestIncompleteEventWaits(t *testing.T) {
	server := s3test.Start(t)
	s := streamtest.New(5)
	s.Event()
	for len(s.Units[len(s.Units)-1].Messages) < 3 {
		s.Event()
	}
	before, u := s.Units[:len(s.Units)-1], &s.Units[len(s.Units)-1]
	for _, gaps := range []bool{false, true} {
		uri := server.URI(map[bool]string{false: "whole", true: "gaps"}[gaps])
		l := beginBucketLife(t, bucketSink(t, uri), partitionIn(t, uri), 1, s.Units)
		l.u.gaps = gaps
		l.write(t, before, len(before), rand.New(rand.NewPCG(1, 1)))
		size := l.u.seg.offset + l.u.size
		if err := l.u.Append(t.Context(), &message.Batch{Messages: u.Messages[:1], Last: before[len(before)-1].Reached}); err != nil {
			t.Fatal(err)
		}
		if uploaded := l.u.seg.offset+l.u.size > size; uploaded != gaps {
			t.Errorf("gaps %t: uploaded %t", gaps, uploaded)
		}
		if err := l.u.Append(t.Context(), &message.Batch{Messages: u.Messages[1:], Last: u.Reached}); err != nil {
			t.Fatal(err)
		}
		if n := bucketUnits(t, uri, s.Units); n != len(s.Units) {
			t.Errorf("gaps %t: %d units of %d", gaps, n, len(s.Units))
		}
	}
}

// TestBucketRefusals checks what an owner says when it can't write.
//
//zankv:test release
func TestBucketRefusals(t *testing.T) {
	server := s3test.Start(t)
	target := changefeed.Target{Spec: specOf(""), Cluster: "dc-a", Partition: 3, Partitions: 4, Epoch: 1}
	_, err := bucketSink(t, strings.Replace(server.URI("x"), "//"+s3test.Bucket, "//other", 1)).Open(t.Context(), target)
	if problem, ok := errors.AsType[*changefeed.Error](err); !ok || problem.Final || problem.Code != changefeed.CodeSinkStorage ||
		!strings.Contains(err.Error(), "there is no bucket other") || !strings.Contains(problem.Action, "correct the bucket") {
		t.Errorf("a wrong bucket: %#v", err)
	}
	uri := server.URI("x")
	l := beginBucketLife(t, bucketSink(t, uri), partitionIn(t, uri), 9, nil)
	if _, err := bucketSink(t, uri).Open(t.Context(), target); code(err) != changefeed.CodeFenced {
		t.Errorf("after a later owner: %v", err)
	}
	// Another life of the same owner has written the next segment.
	u := streamtest.New(1).Event()
	other := *l.u
	if err := other.Append(t.Context(), &message.Batch{Messages: u.Messages, Last: u.Reached}); err != nil {
		t.Fatal(err)
	}
	u.Messages[0].Value = []byte("{}")
	if err := l.u.Append(t.Context(), &message.Batch{Messages: u.Messages, Last: u.Reached}); code(err) != changefeed.CodeSinkStorage {
		t.Errorf("over another life's segment: %v", err)
	}
	if err := l.u.Append(context.Background(), &message.Batch{Last: changefeed.Reached{Position: event.Position{Term: 9, Index: 9}}}); err == nil {
		t.Error("a writer goes on after a failure")
	}
}

// A new changefeed's user hears at once of a bucket that isn't there.
//
//zankv:test release
func TestCheckTriesTheBucket(t *testing.T) {
	uri := s3test.Start(t).URI("{cluster}")
	for uri, good := range map[string]bool{uri: true, strings.Replace(uri, "s3://", "s3://no", 1): false, "file:///nowhere": true} {
		s, err := New(&changefeed.Spec{SinkURI: uri, Format: changefeed.JSON}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Check(t.Context(), "dc-a", "default", 1); good != (err == nil) {
			t.Errorf("%s: %v", uri, err)
		}
	}
}
