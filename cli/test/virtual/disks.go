package virtual

import (
	"os"
	"testing"
)

// CopyDisks copies the disks of a stopped cluster. putBack replaces them by the copies while it is stopped again.
func (c *Cluster) CopyDisks(t testing.TB) (putBack func()) {
	copies := map[string]string{}
	for _, n := range c.nodes {
		copies[n.dir] = t.TempDir()
		must(t, os.CopyFS(copies[n.dir], os.DirFS(n.dir)))
	}
	return func() {
		for dir, copied := range copies {
			must(t, os.RemoveAll(dir))
			must(t, os.CopyFS(dir, os.DirFS(copied)))
		}
	}
}
