package partition

import (
	"os"
	"path/filepath"
	"strings"
)

// IncomingBytes returns how much has arrived of the snapshot that the replica is receiving. It is 0
// if there is none.
func (r *Replica) IncomingBytes() (sum int64) {
	entries, err := os.ReadDir(r.opts.Dir)
	if err != nil {
		return 0
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), inPrefix) {
			continue
		}
		files, _ := os.ReadDir(filepath.Join(r.opts.Dir, e.Name())) // it may be gone already
		for _, f := range files {
			if info, err := f.Info(); err == nil {
				sum += info.Size()
			}
		}
	}
	return sum
}
