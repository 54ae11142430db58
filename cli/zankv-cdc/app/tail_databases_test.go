package app

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/program"
)

func TestTailAndHistoryOfDatabases(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	t.Setenv("ZANKV_NODES", c.grpc)
	c.setIn(0, "k", "zero")
	c.setIn(1, "k", "one")
	between := time.Now().UTC().Format(time.RFC3339Nano)
	c.setIn(1, "k", "two")
	c.setIn(1, "other", "three")

	text := must(t, "tail -o text")
	two := regexp.MustCompile(`(?m)^db1/0 (\S+) .*"two"`).FindStringSubmatch(text)
	zero := regexp.MustCompile(`(?m)^0   (\S+) .*"zero"`).FindStringSubmatch(text)
	if two == nil || zero == nil {
		t.Fatalf("got\n%s", text)
	}
	values := regexp.MustCompile(`"(zero|one|two|three)"`)
	for _, want := range []struct{ words, values, stderr string }{
		{"tail", "zero one two three", ""},
		{"tail --partition all", "zero one two three", ""},
		{"tail --partition 0", "zero", "databases=default_db1"},
		{"tail --database 0", "zero", ""},
		{"tail --database 1 --partition 0", "one two three", ""},
		{"tail --namespace default_db1", "one two three", ""},
		{"tail --from " + zero[1], "zero", "databases=default_db1"},
		{"tail --from 0=" + zero[1] + ",db1/0=" + two[1], "zero two three", ""},
		{"tail --until db1/0=" + two[1], "zero one two", ""},
		{"tail --follow --until 0=" + zero[1], "zero", "databases=default_db1"},
		{"tail --since " + between, "two three", "partitions=[0]"},
		{"tail --snapshot --database 1 -o text", "two three", ""},
		{"tail --snapshot --database 1 --key other", "three", ""},
		{"tail --database 0 --database 1 --from 1d", "zero one two three", ""},
		{"tail --key other,typo", "three", `filter="--key typo"`},
		{"tail --table typo", "", `filter="--table typo"`},
		{"tail --op hset", "", "nothing that was read matches"},
		{"history k --database 1,0", "zero one two", ""},
		{"history k", "zero one two", ""},
		{"history k --database 1 --from " + between, "two", ""},
		{"history k --until " + between + " --format debezium", "zero one", "Database 1 (default_db1):"},
	} {
		r := command(t, want.words)
		got := strings.ReplaceAll(strings.Join(values.FindAllString(r.stdout, -1), " "), `"`, "")
		if r.code != 0 || got != want.values || !strings.Contains(r.stderr, want.stderr) ||
			want.stderr == "" && r.stderr != "" {
			t.Errorf("%s: want %s, got %+v", want.words, want.values, r)
		}
	}
	if err := command(t, "tail --from db2/0=2-1").check(4, "", "db2 isn't among the databases"); err != nil {
		t.Error(err)
	}

	for _, words := range []string{"tail --database 0,5", "history k --database 0,5"} {
		if err := command(t, words).check(4, "", "default_db5"); err != nil {
			t.Error(err)
		}
	}

	verified := func(lines string, partitions ...string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "lines")
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		report := must(t, "verify "+file)
		for _, p := range partitions {
			if !strings.Contains(report, p+": ok") {
				t.Errorf("%s of\n%s: %s", p, lines, report)
			}
		}
	}
	for _, options := range []string{"", "--snapshot --format debezium", "--snapshot --plain-keys --key other"} {
		verified(must(t, "tail "+options), "default-0", "default_db1-0")
	}

	// A follower gets the state, the changes after it, and a later database from its first write
	// on.
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var out, warnings lockedText
	code := make(chan int, 1)
	go func() {
		app := New(strings.NewReader(""), &out, &warnings)
		code <- program.Run(ctx, app, strings.Fields("zankv-cdc tail --snapshot -f"))
	}()
	testkit.Eventually(t, "the states", func() bool { return strings.Count(out.String(), `"snapshot-end"`) == 2 })
	c.setIn(1, "k", "changed")
	c.setIn(7, "k", "first")
	testkit.Eventually(t, "the changes", func() bool {
		return hasLine(out.String(), "default_db7", `"first"`, `"prev_position":"0-0"`) &&
			hasLine(out.String(), "default_db1", `"changed"`)
	})
	verified(out.String(), "default-0", "default_db1-0", "default_db7-0")

	// A dead node is one line, however many partitions are read.
	quiet := warnings.String()
	c.end()
	testkit.Eventually(t, "a warning", func() bool { return warnings.String() != quiet })
	for _, words := range []string{"tail", "tail --partition 0", "tail --partition 0 --follow", "history k"} {
		if r := command(t, words); r.code != 5 || strings.Count(r.stderr, "\n") != 1 {
			t.Errorf("%s: %+v", words, r)
		}
	}
	stop()
	if got := <-code; got != 0 || strings.Count(warnings.String(), "\n") != 1 {
		t.Errorf("exit %d: %s", got, warnings.String())
	}
}

// Without --nodes, tail and history name the node of make run. The test doesn't connect to it.
func TestLocalNodeByDefault(t *testing.T) {
	t.Setenv("ZANKV_NODES", "") // restores it afterwards
	if err := os.Unsetenv("ZANKV_NODES"); err != nil {
		t.Fatal(err)
	}
	for _, command := range []*cli.Command{tailCommand(), historyCommand()} {
		var got []string
		command.Action = func(c *cli.Context) (err error) {
			got, err = addresses(c)
			return err
		}
		app := &cli.App{Commands: []*cli.Command{command}, Writer: io.Discard}
		err := app.Run([]string{"zankv-cdc", command.Name})
		if err != nil || strings.Join(got, ",") != "127.0.0.1:12382" {
			t.Errorf("%s: %v, %v", command.Name, got, err)
		}
	}
}
