//zankv:test system
package unfinished

import (
	"errors"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/peerstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// opener returns a function that reads a new ledger of a cluster, and what its ledgers have said.
func opener(t *testing.T, cluster *client.Cluster) (func() *Ledger, *string) {
	spare, said := t.TempDir()+"/.spare-", new(string)
	return func() *Ledger {
		l := &Ledger{Cluster: cluster.Restores("default"), Spare: spare, Say: func(line string) { *said += line }}
		must(t, l.Read(t.Context()))
		return l
	}, said
}

func TestRecordOutlivesItsRun(t *testing.T) {
	earlier := client.Dial(peerstest.New(t, 2, 1).Addresses) // its nodes lack the service
	defer earlier.Close()
	for _, cluster := range []*client.Cluster{pairtest.NewSide(t, "dc-a", 1).Peer, earlier} {
		open, said := opener(t, cluster)
		first, err := open().Begin(t.Context(), "id", Plan{Backup: "one"})
		must(t, err)
		must(t, first.SetClaimed(t.Context(), "default", []byte("k"), true))
		l := open()
		second, err := l.Begin(t.Context(), "id", Plan{Backup: "two"})
		must(t, err)
		if r := l.Records()[0]; r.Backup != "one" || !r.Began.Equal(open().Records()[0].Began) {
			t.Errorf("the record was %+v", r)
		}
		if !second.Claimed("default", []byte("k")) || second.Claimed("default_db1", []byte("k")) {
			t.Error("the claim is lost, or covers another database")
		}
		must(t, second.Finish(t.Context()))
		if left := open().Records(); left != nil || strings.Contains(*said, "won't know") != (cluster == earlier) {
			t.Errorf("%v, after %q", left, *said)
		}
	}
}

func TestOutdatedRunsAreRefused(t *testing.T) {
	open, _ := opener(t, pairtest.NewSide(t, "dc-a", 1).Peer)
	slow := open()
	run, err := open().Begin(t.Context(), "id", Plan{})
	must(t, err)
	if _, err := slow.Begin(t.Context(), "id", Plan{}); !errors.Is(err, errTaken) {
		t.Errorf("a run that hasn't seen the record: %v", err)
	}
	l := open()
	must(t, l.Abandon(t.Context(), &l.Records()[0]))
	if err := run.Finish(t.Context()); !errors.Is(err, errTaken) {
		t.Errorf("a run whose record is gone: %v", err)
	}
	_, err = open().Begin(t.Context(), "id", Plan{Shown: strings.Repeat("x", 1<<20)})
	if err == nil || !strings.Contains(err.Error(), "too many restores") || open().Records() != nil {
		t.Errorf("a record above the limit: %v", err)
	}
}
