package transport

import (
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// hasOtherName reports whether a file may have more than one name.
func hasOtherName(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return !ok || st.Nlink > 1
}

// flush makes the kernel write the step of a file that begins at an offset. It waits only for the
// step before.
func flush(f *os.File, from, step int64) {
	const waitBefore, write, waitAfter = 1, 2, 4 // SYNC_FILE_RANGE_…
	fd := int(f.Fd())
	_ = syscall.SyncFileRange(fd, from, 0, write) // errors return with the file's sync
	if before := max(from-step, 0); before < from {
		_ = syscall.SyncFileRange(fd, before, from-before, waitBefore|write|waitAfter)
	}
}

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
