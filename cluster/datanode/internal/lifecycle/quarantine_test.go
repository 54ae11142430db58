//zankv:test system
package lifecycle

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

func TestKeptFilesStayWithinTheirBounds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for number := 1; number <= 10; number++ { // 100 bytes each; the oldest is a log
		name := "default-0"
		if number == 1 {
			name = datadir.LogFolder
		}
		one := filepath.Join(dir, keptFolder, fmt.Sprintf("%d-%s", number, name))
		if err := os.MkdirAll(one, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(one, "file"), make([]byte, 100), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name      string
		disk      health.Disk
		rejoining bool
		want      string
	}{
		{"count", health.Disk{Size: 1 << 20, Free: 1 << 20}, false, "[2 1]"},
		{"bytes", health.Disk{Size: 6500, Free: 5000}, false, "[4 3 2 1]"},
		{"free space", health.Disk{Size: 1 << 20, Free: 650, Reserve: 1000}, false, "[2 1 3 4]"},
		{"rejoining", health.Disk{Size: 1 << 20, Reserve: 1 << 19}, true, "[2 3 4 5 6 7 8 9 10]"},
	} {
		var gone []int
		for _, k := range surplus(listKept(dir), c.disk, c.rejoining) {
			gone = append(gone, k.number)
		}
		if got := fmt.Sprint(gone); got != c.want {
			t.Errorf("%s: %s go, want %s", c.name, got, c.want)
		}
	}
}
