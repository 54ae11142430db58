package app

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// A cluster is compared with a backup, with an archive of all changes, and with both together; and
// so are two of these.
func TestDiffFiles(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 3)
		folder, data := t.TempDir(), filepath.Join(t.TempDir(), "data")
		client, err := admin.Dial([]string{s.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		spec := changefeed.Spec{ID: "archive", Namespace: "default", SinkURI: "file://" + folder, From: "earliest", Heartbeat: changefeed.Duration(time.Second)}
		spec.SetDefaults()
		if _, err := client.Create(pairtest.Context(t), spec); err != nil {
			t.Fatal(err)
		}
		for _, words := range []string{
			"set s:1 one", "hset h:1 name Ada age 36", "sadd set:1 a b", "zadd z:1 1.5 a -inf b", "rpush l:1 a b a", "setbit b:1 99999 1", "setbit b:1 7 1", "set e:1 x pxat 4907710813571", "set gone 1 px 1",
			"setbit zeros 5000 1", "setbit zeros 5000 0",
		} {
			do(t, s, words)
		}
		pairtest.MustSet(t, s, strange, strange)
		top, err := s.Peer.Topology(pairtest.Context(t), "default")
		if err != nil {
			t.Fatal(err)
		}
		o := dump.Options{Nodes: []string{s.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: data, Now: time.Now, Say: func(string) {}}
		if _, _, err := dump.Run(pairtest.Context(t), o, top, &dump.Progress{}); err != nil {
			t.Fatal(err)
		}
		if r := command(t, "diff --a "+s.GRPC+" --b "+data); r.code != 0 || r.stdout != "" {
			t.Errorf("the backup differs: %+v", r)
		}
		changes := []string{"rpush l:1 c", "zadd z:1 2 a", "persist e:1", "del s:1", "hset h:1 age 37", "setbit b:1 9 1", "set new:1 1"}
		for _, words := range changes {
			do(t, s, words)
		}
		for _, sides := range []string{" --a " + s.GRPC + " --b " + data, " --a " + data + " --b-archive " + folder} {
			testkit.Await(t, sides, func() error {
				if r := command(t, "diff"+sides); r.code != 1 || strings.Count(r.stdout, "\n") != len(changes) {
					return fmt.Errorf("%+v", r)
				}
				return nil
			})
		}
		for _, sides := range []string{" --a " + s.GRPC + " --b-archive " + folder, " --a " + data + " --a-archive " + folder + " --b " + s.GRPC} {
			testkit.Eventually(t, sides, func() bool { // the archive gets the changes of each partition by itself
				r := command(t, "diff"+sides)
				return r.code == 0 && r.stdout == ""
			})
		}
		for words, want := range map[string]string{"--b /nowhere": "no such file", "--b " + t.TempDir(): "isn't a backup", "--plan p --b " + data: "two running clusters"} {
			if r := command(t, "diff --a "+s.GRPC+" "+words); r.code != 2 && r.code != 4 || !strings.Contains(r.stderr, want) {
				t.Errorf("%s: %+v", words, r)
			}
		}
	})
}
