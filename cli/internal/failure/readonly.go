package failure

import (
	"strings"
	"syscall"
)

// ReadOnlyRemedy returns the advice for an error that reports a read-only file system, or else "". It goes by the
// text, because RocksDB's errors and many failures have nothing else.
func ReadOnlyRemedy(err error) string {
	if !strings.Contains(strings.ToLower(err.Error()), syscall.EROFS.Error()) {
		return ""
	}
	return "check the mount; under systemd, run systemctl edit UNIT and add the directory to ReadWritePaths="
}
