//zankv:test concurrent
package preload

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
)

const read, rows, room = time.Millisecond, 2000, 1 << 20

func key(i int) []byte { return fmt.Appendf(nil, "%04d", i) }

// onDisk runs a test with rows that no cache has. The test must leave the pool as it was.
func onDisk(t *testing.T, test func(t *testing.T, e *Engine, disk *mem.Disk)) {
	synctest.Test(t, func(t *testing.T) {
		disk := &mem.Disk{Read: read, Load: read}
		below, err := mem.Open("", mem.Options{Disk: disk})
		if err != nil {
			t.Fatal(err)
		}
		e := Wrap(below, NewPool(room))
		for i := range rows {
			write(t, e, func(b *engine.Batch) { b.Put(key(i), []byte("old")) })
		}
		disk.Forget()
		if test(t, e, disk); e.pool.Room() != room || e.keeps.Load() {
			t.Errorf("%d bytes are still kept", room-e.pool.Room())
		}
	})
}

func write(t *testing.T, e *Engine, fill func(*engine.Batch)) {
	var b engine.Batch
	fill(&b)
	if err := e.Write(&b); err != nil {
		t.Fatal(err)
	}
}

func getFirst(r engine.Reader, n int) {
	for i := range n {
		_, _, _ = r.Get(nil, key(i))
	}
}

func TestRowsAreLoadedTogetherAndStay(t *testing.T) {
	for priority, waits := range map[Priority]time.Duration{Foreground: 2, Background: 16} {
		onDisk(t, func(t *testing.T, e *Engine, disk *mem.Disk) {
			j, began := e.NewJob(priority), time.Now()
			defer j.Release()
			j.Rehearse(func() { getFirst(j, 128); getFirst(j, 128) })
			disk.Forget()
			if getFirst(e, 128); time.Since(began) != waits*read || disk.Reads() != 128 {
				t.Errorf("priority %d: %d reads in %v", priority, disk.Reads(), time.Since(began))
			}
		})
	}
}

func TestWritesDropLoadedRows(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*engine.Batch)
	}{
		{"new", func(b *engine.Batch) { b.Put(key(0), []byte("new")) }},
		{"", func(b *engine.Batch) { b.Delete(key(0)) }},
		{"", func(b *engine.Batch) { b.DeleteRange(key(0), key(5)) }},
	} {
		for _, after := range []time.Duration{read / 2, 2 * read} {
			onDisk(t, func(t *testing.T, e *Engine, _ *mem.Disk) {
				j := e.NewJob(Foreground)
				defer j.Release()
				getFirst(j, 1)
				var loading sync.WaitGroup
				loading.Go(j.Load)
				time.Sleep(after)
				write(t, e, c.change)
				loading.Wait()
				for _, r := range []engine.Reader{e, j} {
					if got, _, err := r.Get(nil, key(0)); string(got) != c.want || err != nil {
						t.Errorf("written %v after the load began: got %q, %v, want %q", after, got, err, c.want)
					}
				}
			})
		}
	}
}

func TestFutileWorkIsSpent(t *testing.T) {
	for name, c := range map[string]struct {
		mostReads int
		work      func(e *Engine, j *Job, disk *mem.Disk)
	}{
		"a walk that no cache keeps": {mostRepeats + 1, func(_ *Engine, j *Job, disk *mem.Disk) {
			disk.Forget()
			it, _ := j.NewIterator(nil, nil)
			it.First()
			it.Close()
		}},
		"another row each time": {mostLoads, func(_ *Engine, j *Job, disk *mem.Disk) { getFirst(j, disk.Reads()+1) }},
		"no memory": {mostUnkept/blockBytes + 128, func(e *Engine, j *Job, _ *mem.Disk) {
			e.pool.room.Add(-room)
			getFirst(j, rows)
			j.Load()
			e.pool.room.Add(room)
		}},
		"a closed engine": {1, func(e *Engine, j *Job, _ *mem.Disk) { getFirst(j, 1); _ = e.Close() }},
	} {
		onDisk(t, func(t *testing.T, e *Engine, disk *mem.Disk) {
			j := e.NewJob(Foreground)
			if j.Rehearse(func() { c.work(e, j, disk) }); !j.Spent() || disk.Reads() > c.mostReads {
				t.Errorf("%s: spent is %t after %d reads", name, j.Spent(), disk.Reads())
			}
			if j.Release(); j.Spent() {
				t.Errorf("%s: a released job is spent", name)
			}
		})
	}
}

func TestStopEndsLoadsAndFreesRows(t *testing.T) {
	onDisk(t, func(t *testing.T, e *Engine, _ *mem.Disk) {
		j, began := e.NewJob(Background), time.Now()
		time.AfterFunc(5*read/2, e.Stop)
		if j.Rehearse(func() { getFirst(j, rows) }); time.Since(began) != 3*read {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

func TestFetcherWaitsAFewTimes(t *testing.T) {
	onDisk(t, func(t *testing.T, e *Engine, disk *mem.Disk) {
		job := e.NewJob(Foreground)
		defer job.Release()
		f := job.Fetcher(2)
		if getFirst(f, 10); !f.GaveUp() || disk.Reads() != 2 {
			t.Errorf("%d reads, gave up: %t", disk.Reads(), f.GaveUp())
		}
		job.Rehearse(func() { getFirst(job, 10) })
		disk.Forget()
		if getFirst(e, 10); disk.Reads() != 10 {
			t.Errorf("%d reads for 10 rows", disk.Reads())
		}
	})
}
