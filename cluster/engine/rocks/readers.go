package rocks

// #include <sys/eventfd.h>
// #include "load.h"
import "C"

import (
	"os"
	"runtime"
	"sync"
	"syscall"
)

// readers are the threads that wait for a slow disk. A goroutine that waits in a call into C keeps one of Go's
// few processors for about a millisecond, so a node would have only a handful of reads under way. A goroutine
// that waits for a reader is parked in Go's network poller instead. Threads start when they are first needed.
type readers struct {
	mu struct {
		sync.Mutex
		idle []*reader
	}
}

type reader struct {
	c      *C.zankv_reader
	events *os.File // an eventfd. Nobody reads it: each addition wakes the poller
	poll   syscall.RawConn
}

// run runs a load on a reader. If the system refuses a thread or a descriptor, it runs it in place.
func (rs *readers) run(load *C.zankv_load) {
	r := rs.take()
	if r == nil {
		C.zankv_load_run(load)
		return
	}
	C.zankv_reader_start(r.c, load)
	for r.poll.Read(r.finished) != nil { // the poller has refused the descriptor
		runtime.Gosched()
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.mu.idle = append(rs.mu.idle, r)
}

func (r *reader) finished(uintptr) bool { return C.zankv_reader_busy(r.c) == 0 }

func (rs *readers) take() *reader {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	last := len(rs.mu.idle) - 1
	if last < 0 {
		return startReader()
	}
	r := rs.mu.idle[last]
	rs.mu.idle = rs.mu.idle[:last]
	return r
}

func startReader() *reader {
	fd := C.eventfd(0, C.EFD_CLOEXEC|C.EFD_NONBLOCK)
	if fd < 0 {
		return nil
	}
	r := &reader{events: os.NewFile(uintptr(fd), "reader")}
	r.poll, _ = r.events.SyscallConn() // fails only for a nil file
	if r.c = C.zankv_reader_create(fd); r.c == nil {
		_ = r.events.Close()
		return nil
	}
	return r
}

// close ends the threads. No load may be running.
func (rs *readers) close() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.mu.idle {
		C.zankv_reader_destroy(r.c)
		_ = r.events.Close()
	}
	rs.mu.idle = nil
}
