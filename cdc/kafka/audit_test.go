package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

func appendStates(t *testing.T, a *spread, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if err := a.Append(within(t, testkit.Patience), batch(state(key, `{"key":"`+key+`"}`))); err != nil {
			t.Fatal(err)
		}
	}
}

// lossAfter returns the loss that the next owner would find.
func lossAfter(t *testing.T, a *spread) string {
	t.Helper()
	next := a.target
	next.Receipts = a.auditor.Receipts()
	found, err := a.sink.openAuditor(within(t, testkit.Patience), &next, next.Store)
	if err != nil || !found.resumed {
		t.Fatalf("receipts %q: %v", next.Receipts, err)
	}
	return found.lost
}

//zankv:test release
func TestCleanupIsNoLoss(t *testing.T) {
	for name, query := range map[string]string{
		"compaction": "topic-config.segment.ms=100&topic-config.min.cleanable.dirty.ratio=0.001",
		"retention":  "topic-config.retention.ms=500&topic-config.segment.ms=100",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topic := topicOf(t)
			uri := shared(t).uri(topic+"{table}", query)
			first, second := spreadOwner(t, uri, 0, 1, nil), spreadOwner(t, uri, 0, 2, nil)
			appendStates(t, first, "a:1")
			testkit.Eventually(t, "the removal of the first owner's batches", func() bool {
				if name == "compaction" {
					appendStates(t, second, "a:1")
				}
				c := batchReader{cluster: first.sink.cluster, topic: topic + "a", offset: 1}
				defer c.close()
				_, err := c.batch(t.Context())
				return errors.Is(err, errOffset) || c.info.offset > 1
			})
			if lost := lossAfter(t, first); lost != "" {
				t.Error(lost)
			}
			if noted := first.target.Meter.Uncompacted.Load() != nil; noted != (name == "retention") {
				t.Errorf("noted as not compacted: %v", noted)
			}
		})
	}
}

// After a loss, other writers of the partition may fill its offsets again. A later record mustn't hide that.
func TestLossUnderOtherRecords(t *testing.T) {
	uri := shared(t).uri(topicOf(t), "")
	a, sibling := spreadOwner(t, uri, 0, 1, nil), spreadOwner(t, uri, 1, 1, nil)
	appendStates(t, a, "k")
	appendStates(t, sibling, "k", "k")
	for at, r := range a.auditor.mu.receipts {
		r.next += 2 // as if the sibling's record had taken the offset
		a.auditor.putLocked(at, r)
	}
	a.sink.cluster.drop(shared(t).addr)
	if e := trouble(t, a.Append(t.Context(), batch(state("k", "v")))); e.Code != changefeed.CodeSinkBehind || e.Final {
		t.Errorf("the next append: %+v", *e)
	}
	if lost := lossAfter(t, a); !strings.Contains(lost, "lost records") {
		t.Errorf("the next owner finds %q", lost)
	}
}

func TestDeletedTopicOfTable(t *testing.T) {
	t.Parallel()
	b, topic, ctx := shared(t), topicOf(t), within(t, testkit.Patience)
	a := spreadOwner(t, b.uri(topic+"{table}", ""), 0, 1, nil)
	appendStates(t, a, "a:1", "b:1")
	remake(t, b, topic+"a")
	if e := trouble(t, a.auditor.Watch(ctx)); !strings.Contains(e.What, "a was deleted") || e.Final {
		t.Errorf("an idle writer: %+v", *e)
	}
	if lost := lossAfter(t, a); !strings.Contains(lost, "a was deleted") {
		t.Errorf("the next owner finds %q", lost)
	}
	deleteTopic(t, b, topic+"a")
	if lost := lossAfter(t, a); !strings.HasSuffix(lost, "a was deleted") {
		t.Errorf("without the topic, the next owner finds %q", lost)
	}
}

// watchedConn calls a function before each write.
type watchedConn struct {
	net.Conn
	beforeWrite func()
}

func (c watchedConn) Write(b []byte) (int, error) {
	c.beforeWrite()
	return c.Conn.Write(b)
}

// auditRequests are what the check of a receipt sends on a new connection.
var auditRequests = []string{"versions", "metadata", "settings", "end", "fetch"}

// beforeRequest ends the connections of a writer, and calls do before one of its next requests. They count from 0.
func beforeRequest(t *testing.T, a *spread, number int, do func()) {
	cl, writes := a.sink.cluster, 0
	cl.drop(shared(t).addr)
	dial := cl.dialer.network
	cl.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		return watchedConn{c, func() {
			if writes++; writes == number+1 {
				do()
			}
		}}, err
	}
}

// Another partition of the namespace may repair its own loss, and so fill the lost offsets, at any step of an audit.
func TestRefillDuringAudit(t *testing.T) {
	t.Parallel()
	for i, request := range auditRequests {
		t.Run("before-"+request, func(t *testing.T) {
			uri := shared(t).uri(topicOf(t), "")
			a, sibling := spreadOwner(t, uri, 0, 1, nil), spreadOwner(t, uri, 1, 1, nil)
			appendStates(t, a, "k")
			for at, r := range a.auditor.mu.receipts {
				r.next += 2 // as if the broker had lost the batch
				a.auditor.putLocked(at, r)
			}
			beforeRequest(t, a, i, func() { appendStates(t, sibling, "k", "k") })
			if lost := lossAfter(t, a); !strings.Contains(lost, "lost records") {
				t.Errorf("the next owner finds %q", lost)
			}
		})
	}
}

func TestDeletionDuringAudit(t *testing.T) {
	t.Parallel()
	for i, request := range auditRequests {
		t.Run("before-"+request, func(t *testing.T) {
			b, topic := shared(t), topicOf(t)
			a := spreadOwner(t, b.uri(topic, ""), 0, 1, nil)
			appendStates(t, a, "k")
			beforeRequest(t, a, i, func() { deleteTopic(t, b, topic) })
			if lost := lossAfter(t, a); !strings.HasSuffix(lost, "was deleted") {
				t.Errorf("the next owner finds %q", lost)
			}
		})
	}
}

// A sweep relies on the records that it reads, so it takes their receipt.
func TestSweepTakesReceipts(t *testing.T) {
	uri, ctx := shared(t).uri(topicOf(t), ""), within(t, testkit.Patience)
	first, second := spreadOwner(t, uri, 0, 1, nil), spreadOwner(t, uri, 0, 2, nil)
	appendStates(t, first, "k")
	records, err := second.List(ctx)
	if err == nil {
		_, err = records(ctx, func(*message.Message) error { return nil })
	}
	if got, want := second.auditor.Receipts(), first.auditor.Receipts(); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestNewestReceiptsAreSaved(t *testing.T) {
	const n = 5000
	all := map[place]sinkReceipt{}
	for i := range n {
		at := place{fmt.Sprint("t", i/3), uint32(i % 3)}
		all[at] = sinkReceipt{0xabc, int64(i), 0xdef, unchecked, int64(i + 1 - n)}
	}
	text := formatReceipts(all)
	saved, err := parseReceipts(text)
	if err != nil || len(text) > changefeed.MaxReceiptBytes || len(saved) < 1000 {
		t.Fatalf("%d receipts in %d bytes: %v", len(saved), len(text), err)
	}
	for at, r := range saved {
		if r != all[at] {
			t.Fatalf("%v: got %+v, want %+v", at, r, all[at])
		}
	}
	for _, bad := range []string{"2-17", "/1:2:3:4", "t/1:2"} {
		if _, err := parseReceipts(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
