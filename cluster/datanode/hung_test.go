package datanode

import (
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/wal"
)

// dyingFS has syncs that take a second and fail, once dying is set.
type dyingFS struct {
	wal.FS
	dying *atomic.Bool
}

type dyingFile struct {
	wal.File
	dying *atomic.Bool
}

func (fs dyingFS) Create(name string) (wal.File, error) {
	f, err := fs.FS.Create(name)
	return dyingFile{f, fs.dying}, err
}

func (f dyingFile) Sync() error {
	if !f.dying.Load() {
		return nil
	}
	time.Sleep(time.Second)
	return syscall.EIO
}

// TestNodeEndsWhenAHangEndsInAnError has a client wait behind a write that the failed log never settles.
func TestNodeEndsWhenAHangEndsInAnError(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var dying atomic.Bool
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.LogFS = dyingFS{wal.OS, &dying} })
		n := c.nodes[0]
		c.fill(n, 0, 1)
		dying.Store(true)
		for range 2 {
			conn, err := n.dial(t.Context(), n.bound)
			must(t, err)
			defer conn.Close()
			_, err = io.WriteString(conn, "INCR k\r\n")
			must(t, err)
			time.Sleep(100 * time.Millisecond)
		}
		select {
		case err := <-n.done:
			close(n.done)
			_ = n.Close() // the log has failed
			if err == nil {
				t.Error("the node ended without an error")
			}
		case <-time.After(limit):
			t.Error("the node still runs")
			n.latency.DismissClients()
		}
	})
}
