package rocks_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/engine/rocks"
)

// symbolsPage lists the private symbols that the C files use, and what they assume.
const symbolsPage = "../../../deployments/toolchain/rocksdb/README.md"

// TestLibrary fails unless the loaded library is one for which symbolsPage was checked. The digests
// repeat the installer's on purpose: a change of its pins alone must not pass.
func TestLibrary(t *testing.T) {
	const version = "10.10.1, release build"
	want := map[string]string{
		"amd64": "14750307fe12f75bd400ed8156dfb737a7a7229ffe4c8b8bbe218e754dbe14b2",
		"arm64": "e0db26142ff22a330f197cb8673fb78e64378fe5e8f17f62e0e1882522b4293c",
	}[runtime.GOARCH]
	path := regexp.MustCompile(`/.*/librocksdb[^/\n]*`).FindString(readFile(t, "/proc/self/maps"))
	got := fmt.Sprintf("%x", sha256.Sum256([]byte(readFile(t, path))))
	if got != want || rocks.Library() != version {
		t.Errorf("%s: got %q with the digest %s, want %q with %s; follow %s",
			path, rocks.Library(), got, version, want, symbolsPage)
	}
}

func TestPrivateSymbolsAreListed(t *testing.T) {
	files, err := filepath.Glob("*.[ch]")
	if err != nil || len(files) == 0 {
		t.Fatalf("the C files: %q, %v", files, err)
	}
	page := readFile(t, symbolsPage)
	for _, file := range files {
		for _, symbol := range regexp.MustCompile(`\b(Java_|_Z)\w+`).FindAllString(readFile(t, file), -1) {
			if !strings.Contains(page, "`"+symbol+"`") {
				t.Errorf("%s uses %s, which %s doesn't list", file, symbol, symbolsPage)
			}
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
