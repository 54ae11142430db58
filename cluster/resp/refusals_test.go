package resp

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestEachOverloadHasALimit(t *testing.T) {
	var source []byte
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || path == "../resp/refusals.go" {
			return err
		}
		text, err := os.ReadFile(path)
		source = append(source, text...)
		return err
	})
	texts := regexp.MustCompile(`"((?:BUSY|OOM|MISCONF) [^"]+)"`).FindAllSubmatch(source, -1)
	if err != nil || len(texts) < 10 {
		t.Fatalf("%d texts: %v", len(texts), err)
	}
	for _, text := range texts {
		if limitOf(string(text[1])) == "" {
			t.Errorf("nothing counts %s", text[0])
		}
	}
	page, err := os.ReadFile("../../deployments/manual/limits.md")
	for _, l := range Limits() {
		if !strings.Contains(string(page), "| `"+string(l)+"` |") {
			t.Errorf("limits.md has no row for %s: %v", l, err)
		}
	}
}
