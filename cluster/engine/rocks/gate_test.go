package rocks

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

func TestGate(t *testing.T) {
	for most, want := range map[int]time.Duration{0: time.Second, 1: 12 * time.Second, 4: 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var g gate
			var readers sync.WaitGroup
			g.limit(most)
			began := time.Now()
			for range 12 {
				readers.Go(func() {
					g.enter()
					defer g.leave()
					time.Sleep(time.Second)
				})
			}
			if readers.Wait(); time.Since(began) != want {
				t.Errorf("12 reads of a second, %d at once, took %v", most, time.Since(began))
			}
		})
	}
}

func TestReadsPassTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sharedWithin(t, SharedOptions{ReadsAtOnce: 1})
		e := openWithin(t, s, t.TempDir())
		var b engine.Batch
		b.Put([]byte("k"), make([]byte, 1<<20))
		if err := e.Write(&b); err != nil {
			t.Fatal(err)
		}
		it, err := e.NewIterator(nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer it.Close()
		for i, read := range []func(){
			func() { _, _, _ = e.Get(nil, []byte("k")) }, func() { it.First() }, func() { it.Skip(1, nil) },
		} {
			var done atomic.Bool
			s.reads.enter()
			go func() {
				read()
				done.Store(true)
			}()
			if synctest.Wait(); done.Load() {
				t.Errorf("read %d didn't wait", i)
			}
			s.reads.leave()
			if synctest.Wait(); !done.Load() {
				t.Fatalf("read %d still waits", i)
			}
		}
	})
}
