package app

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/replay/syncer"
)

// three starts three clusters. Clients can write to the first one only.
func three(t *testing.T) (a, b, c *pairtest.Side) {
	t.Helper()
	a, b, c = pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1), pairtest.NewSide(t, "dc-c", 2)
	b.SetClosed(t, true)
	c.SetClosed(t, true)
	return a, b, c
}

// awaitStatus waits until status has an exit code, and want accepts what it shows.
func awaitStatus(t *testing.T, flags string, code int, want func(*status.Standing) bool) (s *status.Standing) {
	t.Helper()
	testkit.Await(t, "status "+flags, func() error {
		r := command(t, "status --json "+flags)
		s = &status.Standing{}
		if err := json.Unmarshal([]byte(r.stdout), s); err != nil || r.code != code || !want(s) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return s
}

// inStep accepts n ways without lag, and no others.
func inStep(n int) func(*status.Standing) bool {
	return func(s *status.Standing) bool {
		return len(s.Ways) == n && !slices.ContainsFunc(s.Ways, func(w status.Way) bool { return w.Entries != 0 })
	}
}

// curl sends the request of the curl command in a text.
func curl(t *testing.T, text string) {
	t.Helper()
	found := regexp.MustCompile(`curl -X POST '(\S+)'`).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no command in %q", text)
	}
	req, err := http.NewRequestWithContext(pairtest.Context(t), http.MethodPost, found[1], nil)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return direct.TCP(ctx, address) }
	resp, err := (&http.Transport{DialContext: dial}).RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v, %v", found[1], resp, err)
	}
	resp.Body.Close()
}

func forget(t *testing.T, in *pairtest.Side, other string) {
	t.Helper()
	top, err := in.Peer.Topology(pairtest.Context(t), "")
	if err != nil {
		t.Fatal(err)
	}
	curl(t, clusterclient.ForgetCommand(top, other, "default"))
}

// dc-a feeds dc-b and dc-c, and dies while dc-c is ahead.
func TestLossOfAnotherSurvivor(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		for _, words := range []string{"set k 1", "set gone 1", "rpush q 1", "set same 1"} {
			do(t, a, words)
		}
		stopB, stopC := pairtest.Carry(t, a, b), pairtest.Carry(t, a, c)
		if s := awaitStatus(t, "--clusters "+a.GRPC, 0, inStep(2)); len(s.Clusters) != 3 {
			t.Errorf("status doesn't find the clusters that dc-a feeds: %+v", s)
		}
		do(t, a, "set same 2")
		pairtest.Arrives(t, b, "same", "2")
		stopB()
		for _, words := range []string{"set k 2", "del gone", "rpush q 2"} {
			do(t, a, words)
		}
		selected(t, a, 1, "set", "job", "paid")
		testkit.Eventually(t, "dc-c has everything", func() bool {
			return selected(t, c, 1, "get", "job") == "paid" && do(t, c, "llen q") == "2" && do(t, c, "exists gone") == "0" &&
				do(t, c, "get k") == "2"
		})
		stopC()
		a.Stop()

		clusters := " --nodes " + c.GRPC + " --survivor " + b.GRPC
		r := command(t, "status --clusters "+b.GRPC+","+c.GRPC)
		if r.code != 5 || !strings.Contains(r.stderr, "not checked: cluster dc-a") ||
			!strings.Contains(r.stdout, "zankv-repair loss"+clusters) {
			t.Errorf("%+v", r)
		}
		file := t.TempDir() + "/unsent"
		must(t, "export "+file+clusters)
		fromFile := " --file " + file + " --survivor " + b.GRPC
		lists := func(words string) {
			t.Helper()
			r := command(t, "loss --json"+words)
			want := []string{"default/gone", "default/k", "default/q", "default_db1/job"}
			if got := slices.Sorted(slices.Values(listedByLoss(t, r))); r.code != 1 || !slices.Equal(got, want) {
				t.Errorf("loss%s: %+v", words, r)
			}
		}
		lists(clusters)
		lists(fromFile)
		must(t, "loss --cluster "+b.GRPC+" --survivor "+c.GRPC)
		forget(t, b, "dc-a")
		lists(clusters)

		b.SetClosed(t, false)
		if r := command(t, "loss --replay --no-confirm"+fromFile); r.code != 0 {
			t.Fatalf("%+v", r)
		}
		got := do(t, b, "mget k gone same") + do(t, b, "lrange q 0 -1") + selected(t, b, 1, "get", "job")
		if got != "[2 <nil> 2][1 2]paid" {
			t.Error(got)
		}
	})
}

// dc-a feeds dc-b and dc-c, dc-b feeds dc-c too, and dc-a dies while dc-b is ahead.
func TestLastWritesReachTheThird(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		pairtest.MustSet(t, a, "first", "1")
		stopB, stopC := pairtest.Carry(t, a, b), pairtest.Carry(t, a, c)
		all := "--clusters " + a.GRPC + "," + b.GRPC + "," + c.GRPC
		awaitStatus(t, all, 0, inStep(2))
		pairtest.Carry(t, b, c)
		awaitStatus(t, all, 0, inStep(3))
		stopC()
		pairtest.MustSet(t, a, "last", "1")
		lacks := func(s *status.Standing) bool {
			return len(s.Gaps) == 1 && s.Gaps[0].Certain && s.Gaps[0].Cluster+s.Gaps[0].Origin+s.Gaps[0].Holder == "dc-cdc-adc-b"
		}
		awaitStatus(t, all, 1, lacks)
		stopB()
		a.Stop()

		var report doctor.Report
		nodes := client.Dial([]string{c.GRPC})
		defer nodes.Close()
		report.Links(pairtest.Context(t), nodes, nil, time.Now().Add(time.Hour), client.Dial)
		// An hour later every link looks as if it stood still.
		held := func(f doctor.Finding) bool { return f.Code == "expired-keys-held" && !f.Note }
		if !slices.ContainsFunc(report.Findings, held) {
			t.Errorf("doctor doesn't name the dead link: %+v", report)
		}
		report.Findings = slices.DeleteFunc(report.Findings, func(f doctor.Finding) bool {
			return f.Code == "expired-keys-held"
		})
		if report.Well || len(report.Findings) != 1 || !strings.Contains(report.Findings[0].Action, "/syncer/forget/dc-a") {
			t.Errorf("doctor: %+v", report)
		}
		r := command(t, "loss --json --cluster "+b.GRPC+" --survivor "+c.GRPC)
		if r.code != 1 || !slices.Equal(listedByLoss(t, r), []string{"default/last"}) {
			t.Errorf("%+v", r)
		}
		failover := "failover --from dc-a --from-nodes " + a.GRPC + " --state " + t.TempDir() + "/state --to "
		if r := command(t, failover+c.GRPC+" --dry-run"); r.code != 7 || !strings.Contains(r.stderr, "which dc-b has") {
			t.Errorf("%+v", r)
		}
		if said := must(t, failover+b.GRPC); !strings.Contains(said, "zankv-repair status --clusters "+b.GRPC) {
			t.Error(said)
		}
		s := awaitStatus(t, "--clusters "+b.GRPC, 5, lacks)
		if !slices.Equal(s.Unreachable, []string{"dc-a"}) {
			t.Errorf("%+v", s)
		}
		curl(t, s.Gaps[0].Action)
		pairtest.Arrives(t, c, "last", "1")
		must(t, "loss --cluster "+b.GRPC+" --survivor "+c.GRPC)
	})
}

// The changes of dc-c reach dc-b through dc-a. The link that a node runs dials TCP, so this needs loopback.
func TestChainOfClusters(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	c.SetClosed(t, false)
	pairtest.MustSet(t, c, "k", "1")
	stop := pairtest.Carry(t, c, a)
	pairtest.AllArrives(t, c, a)
	pairtest.Carry(t, a, b)
	pairtest.Carry(t, b, a)
	relayed := func(w status.Way) bool {
		return w.From == "dc-c" && w.To == "dc-b" && w.State == status.WayRelayed && w.Entries == 0 && w.Via[0] == "dc-a"
	}
	awaitStatus(t, "--clusters "+c.GRPC+","+b.GRPC, 0, func(s *status.Standing) bool {
		return slices.ContainsFunc(s.Ways, relayed)
	})
	dir := t.TempDir()
	said := must(t, "switchover --from "+a.GRPC+" --to "+b.GRPC+" --state "+dir+"/planned")
	if !strings.Contains(said, "left running: it relays the changes of dc-c") {
		t.Error(said)
	}
	pairtest.MustSet(t, c, "k", "2")
	pairtest.Arrives(t, b, "k", "2")

	stop()
	pairtest.MustSet(t, c, "lost", "1")
	r := command(t, "loss --json --cluster "+c.GRPC+" --survivor "+b.GRPC)
	if r.code != 1 || !slices.Equal(listedByLoss(t, r), []string{"default/lost"}) {
		t.Errorf("%+v", r)
	}
	must(t, "failover --force --from dc-c --from-nodes "+c.GRPC+" --to "+b.GRPC+" --state "+dir+"/unplanned")
	c.SetClosed(t, false) // the failover has closed it
	refusesSecondNamespace(t, c, b)
}

// refusesSecondNamespace checks that a namespace can't be linked to one that another namespace of its
// cluster goes to.
func refusesSecondNamespace(t *testing.T, from, to *pairtest.Side) {
	t.Helper()
	service, err := admin.Dial([]string{from.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	selected(t, from, 1, "set", "other", "1")
	spec := changefeed.Spec{ID: "one", Namespace: "default_db1", SinkURI: "zankv://" + to.GRPC + "?namespace=default"}
	if _, err := service.Create(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	pairtest.Arrives(t, to, "other", "1")
	spec.ID, spec.Namespace = "two", "default"
	_, byNodes := service.Create(t.Context(), spec)
	_, bySyncer := syncer.Open(t.Context(), syncer.Options{Source: []string{from.GRPC}, Target: []string{to.GRPC}})
	for _, err := range []error{byNodes, bySyncer} {
		if !strings.Contains(fmt.Sprint(err), "takes namespace default_db1 of "+from.ID+" already") {
			t.Errorf("got %v, want a refusal", err)
		}
	}
}
