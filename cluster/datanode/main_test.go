package datanode

import (
	"flag"
	"testing"
)

// TestMain runs more tests at once than a small machine has cores, because they mostly wait for the
// disk or for etcd. The flag -parallel overrides that.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	m.Run()
}
