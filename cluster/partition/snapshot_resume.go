package partition

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

func restDir(dir string) string { return filepath.Join(dir, transport.RestName) }

// restIdle is how long the files of a transfer that broke off are kept for the next one.
const restIdle = time.Hour

// removeLeftovers removes the files of snapshots that were being sent when the process ended. What
// has arrived of a snapshot is kept for the next transfer.
func removeLeftovers(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		incoming := strings.HasPrefix(e.Name(), inPrefix)
		if !incoming && !strings.HasPrefix(e.Name(), outPrefix) || e.Name() == transport.RestName {
			continue
		}
		if incoming && transport.LeaveRest(path) == nil {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// tidyRest removes the files of a transfer that broke off if no other has gone on with them.
func (s *snapshots) tidyRest(now time.Time) {
	if now.Sub(s.lastRest) < time.Minute {
		return
	}
	s.lastRest = now
	path := restDir(s.opts.Dir)
	if info, err := os.Stat(path); err == nil && time.Since(info.ModTime()) > restIdle {
		s.tasks.Go(func() { dropRest(s.opts.Dir) })
	}
}

// dropRest removes the files of a transfer that broke off. It takes away their name first, because
// a new transfer may want them at the same moment.
func dropRest(dir string) {
	old := filepath.Join(dir, inPrefix+"old")
	if os.Rename(restDir(dir), old) == nil {
		_ = os.RemoveAll(old) // the next start takes care of it
	}
}

// StoredFile returns the file of a replica's store that may equal the named one of an incoming
// snapshot, whose folder is dir. It returns "" for names of files that the engine changes after it
// has made them.
func StoredFile(dir, name string) string {
	if filepath.Ext(name) != ".sst" {
		return ""
	}
	return filepath.Join(filepath.Dir(dir), storeDir, name)
}
