package shell

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellReadsTheSameWords(t *testing.T) {
	words := []string{"k", "", "a b", `"a"`, "'", "`x`", `a\b`, "$(id);*", "-k", "\xff\n", "~", "a\u202e", "[::1]:80", "#", "grüße"}
	out, err := exec.Command("sh", "-c", "printf '%s|' "+Command(words...)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("got %q, want %q: %v", out, want, err)
	}
}

func TestPlainWordsStayUnquoted(t *testing.T) {
	const want = "bin/zankv --nodes=10.0.0.1:12382,host_2:12382 /home/jörg/ca.crt"
	if got := Command(strings.Fields(want)...); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
