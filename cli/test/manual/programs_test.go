package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// programs returns the paths of all commands.
func programs(t *testing.T) []string {
	t.Helper()
	if err := processes.SeeSources(); err != nil {
		t.Fatal(err)
	}
	b := must(processes.Build(false))(t)
	return []string{b.Zankv, b.Driver, b.CDC, b.Repair, b.Backup, b.Restore, must(processes.BuildBench())(t)}
}

// read returns a file, given by its path in the repository.
func read(t *testing.T, path string) string {
	t.Helper()
	return string(must(os.ReadFile(filepath.Join(must(testkit.Root())(t), path)))(t))
}

func output(t *testing.T, path string, args ...string) string {
	t.Helper()
	return must(processes.Output(t.Context(), path, args...))(t)
}

func TestVersion(t *testing.T) {
	t.Parallel()
	release := regexp.QuoteMeta(strings.TrimSpace(read(t, "cli/internal/program/VERSION")))
	for _, path := range programs(t) {
		want := "^" + filepath.Base(path) + " version " + release + `( \(RocksDB .+\))?\n$`
		if got := output(t, path, "--version"); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

// pressTab prints bash's completions for the last of its arguments.
const pressTab = `source <("$1" completion bash)
read -r _ _ _ _ function _ < <(complete -p "${1##*/}")
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
"$function"
echo "${COMPREPLY[*]}"`

func TestCompletion(t *testing.T) {
	t.Parallel()
	further := map[string]map[string]string{
		"zankv":       {"local --parti": "--partitions --partition-hash", "namespace ": "list create set restore"},
		"placedriver": {"ctl node re": "remove replace", "--config ": ""},
		"zankv-cdc":   {"tail --nodes a:1 --foll": "--follow"},
	}
	for _, path := range programs(t) {
		name := filepath.Base(path)
		check := func(typed, want string) {
			got := output(t, "bash", append([]string{"-c", pressTab, "bash", path}, strings.Split(typed, " ")...)...)
			if got != want+"\n" {
				t.Errorf("%s %s<Tab>: got %q, want %q", name, typed, got, want)
			}
		}
		check("compl", "completion")
		check("--vers", "--version")
		for typed, want := range further[name] {
			check(typed, want)
		}
		if got := output(t, path, "completion", "zsh"); !strings.HasPrefix(got, "#compdef "+name+"\n") {
			t.Errorf("%s completion zsh: %s", name, got)
		}
	}
}
