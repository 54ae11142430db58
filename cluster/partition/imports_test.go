package partition

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

const importOwner = 7

// importUnit makes a unit of commands that are separated by "|".
func importUnit(offset int64, text string) ImportUnit {
	u := ImportUnit{Offset: offset, Time: time.Now().UnixMilli()}
	for line := range strings.SplitSeq(text, "|") {
		u.Commands = append(u.Commands, bytes.Fields([]byte(line)))
	}
	return u
}

func (c *cluster) beginImport() {
	c.setRole(true)
	must(c.t, c.leader().replica.Import().Begin(c.t.Context(), importOwner, nil))
}

// imports applies units that follow an offset, and returns the offset of the checkpoint.
func (c *cluster) imports(from int64, units ...ImportUnit) (int64, error) {
	in := &ImportBatch{Owner: importOwner, Source: "master", Copy: 1, Units: units}
	if from > 0 {
		in.From = store.ImportCheckpoint{Copy: 1, Offset: from}
	}
	out, err := c.leader().replica.Import().Apply(c.t.Context(), in)
	return out.Checkpoint.Offset, err
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if _, refused := errors.AsType[ImportRefusal](err); !refused || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

func TestImportRunsEachUnitOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.beginImport()
		first, second := importUnit(10, "incr n"), importUnit(20, "incr n|incr n")
		wrong := importUnit(30, "incr n|lpush n x")
		for range 2 {
			if at, err := c.imports(0, first, second, wrong); at != 20 || err != nil {
				t.Fatalf("got the offset %d and %v", at, err)
			}
			old := c.leader()
			old.crash(func(int) int { return 0 })
			c.leader()
			old.start()
		}
		_, err := c.imports(20, wrong)
		wantRefusal(t, err, `"LPUSH" of key "n" can't be replayed: WRONGTYPE`)
		if got := c.do("get", "n"); got != "$1\r\n3\r\n" {
			t.Errorf("n is %q, want 3", got)
		}
		c.equal()

		m := c.leader().replica.Import()
		must(t, m.Begin(t.Context(), importOwner+1, nil))
		_, err = c.imports(20, importUnit(30, "incr n"))
		wantRefusal(t, err, "another importer")
		wantRefusal(t, m.End(t.Context(), importOwner), "another importer")
	})
}

func TestImportSuspendsExpiryAndOpening(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.beginImport()
		_, err := c.imports(0, importUnit(1, "set n 5 px 10|set ends 1 px 10|hset h f 5|hpexpire h 10 fields 1 f"))
		must(t, err)
		pause(5000)
		if got := c.do("exists", "n", "ends"); got != ":0\r\n" {
			t.Errorf("clients see %q expired keys", got)
		}
		_, err = c.imports(1, importUnit(2, "incr n|pexpireat n 1|persist n|hincrby h f 1|hpersist h fields 1 f"))
		must(t, err)
		if got := c.do("get", "n") + c.do("hget", "h", "f") + c.do("dbsize"); got != "$1\r\n6\r\n$1\r\n6\r\n:3\r\n" {
			t.Errorf("got %q, want 6, 6 and 3 keys", got)
		}

		r := c.leader().replica
		_, err = setRole(t.Context(), r, primacy.ByHand(false, 0))
		wantRefusal(t, err, "an import from Redis is under way")
		must(t, r.Import().Note(t.Context(), store.ImportMark{Owner: importOwner, Finished: true}))
		must(t, r.Import().Note(t.Context(), store.ImportMark{Owner: importOwner}))
		_, err = c.imports(2, importUnit(3, "incr n"))
		wantRefusal(t, err, "has ended")
		c.setRole(false)
		testkit.Eventually(t, "the expired key is removed", func() bool { return c.do("dbsize") == ":2\r\n" })
		must(t, r.Import().End(t.Context(), importOwner))
		if s, err := r.Import().State(t.Context()); s.Owner != 0 || len(s.Checkpoints) > 0 || err != nil {
			t.Errorf("after the end: %+v, %v", s, err)
		}
	})
}

func TestImportBeginsOnlyWhereItMay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		r := c.leader().replica
		wantRefusal(t, r.Import().Begin(t.Context(), importOwner, nil), "it is open")
		c.do("set", "k", "v")
		c.setRole(true)
		wantRefusal(t, r.Import().Begin(t.Context(), importOwner, nil), "it has keys")
		r.Configure(Settings{EventFormat: event.ImportFormat - 1})
		wantRefusal(t, r.Import().Begin(t.Context(), importOwner, nil), "upgrade formats")
	})
}

// A FLUSHDB with slots takes several events, and the checkpoint moves with the last.
func TestImportFlushesSlotsInPages(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.beginImport()
		var line strings.Builder
		for i := range slotPageKeys + 1 {
			fmt.Fprintf(&line, " {a}%d v {b}%d v", i, i)
		}
		_, err := c.imports(0, importUnit(1, "mset"+line.String()))
		must(t, err)
		flush, slot := importUnit(2, "flushdb"), store.Slot([]byte("b"))
		flush.Slots = make([]byte, 2048)
		flush.Slots[slot/8] = 1 << (slot % 8)
		in := &ImportBatch{
			Owner: importOwner, Source: "master", From: store.ImportCheckpoint{Copy: 1, Offset: 1}, Copy: 1,
			Units: []ImportUnit{flush},
		}
		for _, want := range []int64{1, 1, 2} {
			out, err := c.leader().replica.Import().Apply(t.Context(), in)
			if in.Resume = out.Resume; out.Checkpoint.Offset != want || err != nil {
				t.Fatalf("got %+v and %v, want the offset %d", out, err, want)
			}
		}
		if got, want := c.do("dbsize")+c.do("exists", "{a}0"), fmt.Sprintf(":%d\r\n:1\r\n", slotPageKeys+1); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
