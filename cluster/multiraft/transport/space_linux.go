package transport

import "syscall"

// freeBytes returns the number of bytes that an ordinary user can still write to the file system of
// dir. ok is false if it is unknown.
func freeBytes(dir string) (free uint64, ok bool) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil || st.Bsize <= 0 {
		return 0, false
	}
	return st.Bavail * uint64(st.Bsize), true
}
