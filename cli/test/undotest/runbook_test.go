package undotest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// varying matches the times and positions in an output, and the spaces between columns.
var varying = regexp.MustCompile(`(\s|\d{4}-\d\d-\d\dT[\d:.]+Z|\d+-\d+(\.\d+)?)+`)

// TestRunbook runs the page's commands in order, and looks for each line of output that the page shows.
func TestRunbook(t *testing.T) {
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	withSite(t, 1, func(s *site) {
		s.do("hset users:42 email ada@example.com city London; hset users:43 email bob@example.com; " +
			"set users:count 2; set prices:tea 3")
		s.backUp()
		s.pass(10 * time.Minute)
		s.do("hset users:42 email null city null; del users:43; hset users:null email null; set users:count 0")
		s.pass(40 * time.Minute)
		s.do("hset users:42 city Paris; incr users:count; wait")

		out := ""
		for line := range strings.Lines(s.file(filepath.Join(root, "deployments/manual/undo.md"))) {
			if command, ok := strings.CutPrefix(line, "    $ "); ok {
				out = s.typed(strings.TrimSpace(command))
			} else if strings.HasPrefix(line, "    ") {
				want := regexp.QuoteMeta(strings.TrimSpace(varying.ReplaceAllString(line, " ")))
				pattern := regexp.MustCompile(strings.ReplaceAll(want, "…", ".*"))
				if !pattern.MatchString(varying.ReplaceAllString(out, " ")) {
					s.Errorf("the page shows\n%sbut the output is\n%s", line, out)
				}
			}
		}
		s.want("hmget users:42 email city; exists users:43; exists users:null; hget old:42 city; get users:count",
			"[ada@example.com Paris] 1 0 London 2")
	})
}

func (s *site) typed(command string) string {
	command = strings.ReplaceAll(command, " /backup", " backup")
	switch words := strings.Fields(command); {
	case words[0] == "cat":
		return s.file(words[1])
	case words[1] == "undo":
		return s.run(6, command)
	case words[1] == "apply":
		return s.run(0, command+" --no-confirm")
	}
	return s.run(0, command)
}
