package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/engine/preload"
)

func diskEngine(t *testing.T, disk *mem.Disk) *mem.Engine {
	e, err := mem.Open("", mem.Options{Disk: disk})
	must(t, err)
	return e
}

// tryOnce runs a step from the caches if the disk is slow, and loads its misses.
func tryOnce(s *Store, step func() error) error {
	job := s.NewJob(preload.Background)
	defer job.Release()
	defer job.Load()
	return exceptMiss(s.Try(job, step))
}

// A follower has none of the rows that its leader has read.
func TestApplyLoadsRowsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, read = 500, time.Millisecond
		disk := &mem.Disk{Read: read, Load: read, Unnoticed: 5}
		x := newIndexed(t, diskEngine(t, disk), "i PREFIX 1 h SCHEMA n NUMERIC")
		cold := func(what string, changes func()) {
			disk.Forget()
			before := disk.Reads()
			if testkit.Within(t, keys/20*read, what, func() { x.write(changes) }); disk.Reads()-before < keys {
				t.Errorf("%s: only %d reads", what, disk.Reads()-before)
			}
		}
		each := func(change func(i int)) func() {
			return func() {
				for i := range keys {
					change(i)
				}
			}
		}
		x.write(each(func(i int) {
			x.field(fmt.Sprint("h", i), "n", "1")
			x.set(fmt.Sprint("s", i), "v", 0)
		}))
		cold("indexed fields", each(func(i int) { x.field(fmt.Sprint("h", i), "n", "2") }))
		cold("expiries of stored values", each(func(i int) {
			x.expireAt(fmt.Sprint("s", i), 1)
			x.ev.Mutations[i].Before.Stored = true
		}))
		_, page, _, err := x.s.PickExpired(Pick{Keys: keys, Until: x.wall, Busy: func([]byte) bool { return false }})
		must(t, err)
		disk.Unnoticed = 0 // a page asks only at its start
		cold("a page of expired keys", func() { x.ev.Own = append(x.ev.Own, page) })
	})
}

func TestMissesMakeCleanSkipNothing(t *testing.T) {
	disk := new(mem.Disk)
	x := newIndexed(t, diskEngine(t, disk))
	const keys = 200
	fill := func(expireAt int64) {
		for i := range keys {
			x.set(fmt.Sprint("k", i), "v", expireAt)
		}
	}
	x.write(func() { fill(x.wall + 1e6) })
	x.write(func() { x.rangeDelete("k", "l") })
	x.write(func() { fill(x.wall + 2e6) })
	disk.Forget()
	countRows(t, x.s.engine, famExpiry) // so the walk ends well, and only the keys miss
	for x.s.CleanDue() {
		must(t, tryOnce(x.s, func() error { _, err := x.s.Clean(4 * keys); return err }))
	}
	if n := countRows(t, x.s.engine, famExpiry); n != keys {
		t.Errorf("%d keys have %d rows in the expiry index", keys, n)
	}
}
