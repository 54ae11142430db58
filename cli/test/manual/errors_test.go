package manual

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/internal/failure"
	rediscommand "github.com/zankv/zankv/cluster/command"
)

// sourceOf returns the shipped Go code below some directories, without comment lines.
func sourceOf(t *testing.T, dirs ...string) string {
	var all strings.Builder
	root := repository(t)
	for _, dir := range dirs {
		err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			for line := range strings.Lines(string(must(fs.ReadFile(root, name))(t))) {
				if !strings.HasPrefix(strings.TrimSpace(line), "//") {
					all.WriteString(line)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}

// wantErrors compares the first column of the tables in a section of errors.md with the code. It returns the section.
func wantErrors(t *testing.T, heading string, want []string) string {
	t.Helper()
	_, section, _ := strings.Cut(pages(t, repository(t))["deployments/manual/errors.md"], "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	got := matches("`([^`]+)`", strings.Join(matches(`(?m)^\|([^|]+)\|`, section), ""))
	for _, name := range slices.Concat(got, want) {
		if page, code := slices.Contains(got, name), slices.Contains(want, name); page != code {
			t.Errorf("%s: in errors.md: %t, in the code: %t", name, page, code)
		}
	}
	return section
}

func TestChangefeedCodesAreInTheManual(t *testing.T) {
	wantErrors(t, "Changefeeds and links", matches(`\b[Cc]ode\w+ +(?:changefeed\.)?Code = "([^"]+)"`,
		sourceOf(t, "cdc", "replay", "cluster", "cli/internal")))
}

func TestToolCodesAreInTheManual(t *testing.T) {
	section := wantErrors(t, "Codes of the tools", matches(` Code = "([^"]+)"`, sourceOf(t, "cli/internal/failure")))
	for _, row := range failure.Table {
		if want := fmt.Sprintf("| `%s` | %d |", row.Code, row.Exit); !strings.Contains(section, want) {
			t.Errorf("errors.md lacks %q", want)
		}
	}
}

// Each string that begins with a word in capitals counts as an error, unless that word is known to be something else.
func TestRedisErrorsAreInTheManual(t *testing.T) {
	other := strings.Fields("DELETE POST EXAT FIELDS GETSLOTMIGRATIONS HELP IFDEQ LIMIT NAME NATS PARAMS TEXT THE UPDATE")
	words := matches(`"-?([A-Z][A-Z_]{2,}):? `, sourceOf(t, "cluster"))
	wantErrors(t, "Redis errors", slices.DeleteFunc(words, func(word string) bool {
		return slices.Contains(other, word) || word != "READONLY" && rediscommand.Lookup([]byte(word)) != nil
	}))
}
