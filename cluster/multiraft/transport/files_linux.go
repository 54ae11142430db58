package transport

import (
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasOtherName reports whether a file may have more than one name.
func hasOtherName(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return !ok || st.Nlink > 1
}

// flush has a file written from an offset on, and waits for that. Errors return with the file's sync.
func flush(f *os.File, from int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
}

// stopReadahead asks the kernel to read only what the file's reader asks for.
func stopReadahead(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }

// stepBack gives the calling goroutine a thread of its own, which gets processor time after the
// node's other threads. The goroutine calls resume at its end. If the thread may not have its old
// priority back, it ends with the goroutine.
func stepBack() (resume func()) {
	runtime.LockOSThread()
	before := nice()
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), max(before, politeness))
	return func() {
		if syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), before) == nil {
			runtime.UnlockOSThread()
		}
	}
}

// nice returns the nice value of the current thread.
func nice() int {
	v, err := syscall.Getpriority(syscall.PRIO_PROCESS, syscall.Gettid())
	if err != nil {
		return 0
	}
	return 20 - v // the system call returns no negative numbers
}

// setDeathSignal makes a program end with this process, whatever ends it.
func setDeathSignal(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}
