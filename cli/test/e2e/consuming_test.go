package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

var codeBlock = regexp.MustCompile("(?s)```(sh|console)\n(.*?)```")

// TestConsumingTutorial runs the code blocks of consuming.md, with the test's addresses and directories. Those of
// testdata/consuming.md follow. A block "sh" runs once. A block "console" is a query, which must come to
// print the lines below it.
func TestConsumingTutorial(t *testing.T) {
	t.Parallel()
	home := installedClients(t)
	c := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1})
	k := ownBroker(t, processes.KafkaOptions{})
	root, err := testkit.Root()
	must(t, "the source", err)
	ports, err := freeport.Find(1)
	must(t, "a port", err)
	here := strings.NewReplacer("127.0.0.1:9092", k.Addr(), "127.0.0.1:5432", startPostgres(t).addr,
		":8083", fmt.Sprint(":", ports[0]), "16379", port(c.Nodes[0].Bound("default")), "bin/zankv-cdc", c.CDC,
		"/opt/connect", filepath.Join(home, "connect"), "data/", t.TempDir()+"/", "deployments/", root+"/deployments/")
	ctx := boundedForPrograms(t)
	shell := func(script string) (string, error) {
		return processes.Output(ctx, "env", "ZANKV_NODES="+c.GRPCAddrs()[0], "PYTHONDONTWRITEBYTECODE=1",
			"PYTHONPATH="+filepath.Join(home, "python"), "bash", "-ec", script)
	}

	for _, block := range codeBlocks(t, root+"/deployments/manual/consuming.md", "testdata/consuming.md") {
		switch kind, text := block[1], here.Replace(block[2]); {
		case kind == "console":
			query, want, _ := strings.Cut(strings.TrimPrefix(text, "$ "), "\n")
			awaitCopy(ctx, t, query, func() error {
				got, err := shell(query)
				if err == nil && got != want {
					err = fmt.Errorf("got\n%swant\n%s", got, want)
				}
				return err
			})
		case strings.HasPrefix(text, "connect-standalone.sh"): // only Kafka's jars are installed, not its scripts
			words := strings.Fields(strings.TrimSuffix(text, "&\n"))
			words[0] = "org.apache.kafka.connect.cli.ConnectStandalone"
			javaReader(t, home, "connect", words...)
		default:
			_, err := shell(text)
			must(t, text, err)
		}
	}
}

// codeBlocks returns the matches of codeBlock in some pages.
func codeBlocks(t *testing.T, pages ...string) (all [][]string) {
	t.Helper()
	for _, page := range pages {
		text, err := os.ReadFile(page)
		blocks := codeBlock.FindAllStringSubmatch(string(text), -1)
		if len(blocks) == 0 {
			t.Fatalf("%s has no code blocks: %v", page, err)
		}
		all = append(all, blocks...)
	}
	return all
}
