package feed_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedpb"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

// metered counts the bytes that a connection reads.
type metered struct {
	net.Conn
	read *atomic.Int64
}

func (m metered) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	m.read.Add(int64(n))
	return n, err
}

func TestFarReadersGetCompressedData(t *testing.T) {
	const keys, size = 300, 4000
	for _, c := range []struct {
		connects                 time.Duration
		uncompressed, compressed bool
	}{{time.Millisecond, false, false}, {100 * time.Millisecond, false, true}, {100 * time.Millisecond, true, false}} {
		testkit.Bubble(t, func(t *testing.T) {
			h := feedtest.NewHistory()
			for n := range keys {
				h.Set(2, fmt.Sprint(n), strings.Repeat("x", size))
			}
			cell := feedtest.NewCellInMemory(t, h, 1)
			var read atomic.Int64
			cell.Dial = []grpc.DialOption{direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
				time.Sleep(c.connects)
				conn, err := cell.Connect(ctx, address)
				return metered{conn, &read}, err
			}).Option()}
			check := func(what string) {
				if n := read.Swap(0); n < keys*size/10 != c.compressed {
					t.Errorf("%+v: %s took %d bytes", c, what, n)
				}
			}
			r := openConfig(t, cell, feed.Config{From: feed.Earliest(), Uncompressed: c.uncompressed})
			same(t, collect(t, r, -1), h.Stamps())
			check("the log")
			var fold event.Fold
			rows := openSnapshot(t, cell, func(cfg *feed.SnapshotConfig) { cfg.Uncompressed = c.uncompressed })
			if err := readAll(rows, &fold); err != nil || len(fold.Keys()) != keys {
				t.Errorf("%d keys, %v", len(fold.Keys()), err)
			}
			check("the snapshot")
		})
	}
}

// slowWriter delays each write.
type slowWriter struct {
	net.Conn
	delay time.Duration
}

func (w slowWriter) Write(b []byte) (int, error) {
	time.Sleep(w.delay)
	return w.Conn.Write(b)
}

// Connecting is as slow on a busy machine as over a line of some milliseconds. Calls tell them apart.
func TestSnapshotOnABusyMachineIsPlain(t *testing.T) {
	const size = 100_000
	for delay, compressed := range map[time.Duration]bool{0: false, 6 * time.Millisecond: true} {
		testkit.Bubble(t, func(t *testing.T) {
			h := feedtest.NewHistory()
			h.Set(2, "k", strings.Repeat("x", size))
			cell := feedtest.NewCellInMemory(t, h, 1)
			var read atomic.Int64
			cell.Dial = []grpc.DialOption{direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
				time.Sleep(30 * time.Millisecond)
				conn, err := cell.Connect(ctx, address)
				return metered{slowWriter{conn, delay}, &read}, err
			}).Option()}
			if err := readAll(openSnapshot(t, cell, nil), &event.Fold{}); err != nil || read.Load() < size != compressed {
				t.Errorf("with round trips of %v it took %d bytes: %v", delay, read.Load(), err)
			}
		})
	}
}

// The reader has the right chains although the server computes none, also when it resumes.
func TestChecksumsInPlaceOfChains(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 60)
	c, all := feedtest.NewCell(t, h, 1), h.Stamps()
	r := openConfig(t, c, feed.Config{From: feed.Earliest(), Checksums: true})
	same(t, collect(t, r, 20), all[:20])
	same(t, collect(t, openConfig(t, c, feed.Config{From: r.Resume(), Checksums: true}), -1), all[20:])
}

func TestAlteredBatchWithoutAChain(t *testing.T) {
	tr := newTruth(2, "value")
	for name, c := range map[string]struct {
		change func(*feedpb.Batch)
		ok     bool
	}{
		"unaltered":   {func(*feedpb.Batch) {}, true},
		"a bit":       {func(b *feedpb.Batch) { b.Records[strings.Index(string(b.Records), "value")]++ }, false},
		"no checksum": {func(b *feedpb.Batch) { b.Checksum = nil }, false},
		"no zstd":     {func(b *feedpb.Batch) { b.PlainSize = 100 }, false},
		"too large":   {func(b *feedpb.Batch) { b.PlainSize = 1<<32 - 1 }, false},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			m := tr.batch(nil, 0, 1)
			b := m.GetBatch()
			b.Chain, b.Checksum = nil, new(crc32.Checksum(b.Records, crc32.MakeTable(crc32.Castagnoli)))
			c.change(b)
			s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
				send(tr.base(0))
				send(m)
				send(end())
			})
			got, err := outcome(s.readConfig(t, feed.Config{GiveUp: time.Second, Checksums: true}))
			if c.ok != (len(got) == 2) || !c.ok && (len(got) > 0 || !strings.Contains(fmt.Sprint(err), "altered")) {
				t.Errorf("%s: events %v, %v", name, got, err)
			}
		})
	}
}
