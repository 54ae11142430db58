package viakafka_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/replay/viakafka"
)

// awaitNoLag asks each process in turn until its /logsync/stats shows no lag.
func awaitNoLag(t *testing.T, all ...*process) {
	t.Helper()
	for _, p := range all {
		testkit.Await(t, "no lag", func() error {
			var rows []nodeapi.LogSent
			text, err := json.Marshal(p.LogSync("")["log_synced"])
			must(t, err)
			must(t, json.Unmarshal(text, &rows))
			if slices.ContainsFunc(rows, func(r nodeapi.LogSent) bool { return r.LagEntries > 0 }) {
				return fmt.Errorf("%s", text)
			}
			return nil
		})
	}
}

func TestNoLagAtBothEndsMeansDelivered(t *testing.T) {
	t.Parallel()
	var from, to *virtual.Cluster
	a := pairtest.NewSide(t, "dc-a", 2, func(c *virtual.Cluster) { from = c })
	b := pairtest.NewSide(t, "dc-b", 1, func(c *virtual.Cluster) { to = c })
	x := viakafka.NewTopic(t)
	producer, consumer := start(t, a.GRPC, x.URI), start(t, x.URI, b.GRPC)
	for i, db := range []int{0, 0, 3} {
		must(t, from.Client(db).Set(t.Context(), "order", i, 0).Err())
		awaitNoLag(t, producer, consumer)
		if got, err := to.Client(db).Get(t.Context(), "order").Int(); err != nil || got != i {
			t.Fatalf("database %d has %d, want %d: %v", db, got, i, err)
		}
	}
}

// The link of a source that is put back to earlier disks catches up after the remedy that its producer reports.
func TestRemedyForRestoredDisks(t *testing.T) {
	t.Parallel()
	var from, to *virtual.Cluster
	a := pairtest.NewSide(t, "dc-a", 1, func(c *virtual.Cluster) { from = c })
	b := pairtest.NewSide(t, "dc-b", 1, func(c *virtual.Cluster) { to = c })
	x := viakafka.NewTopic(t)
	pairtest.MustSet(t, a, "early", "1")
	from.Stop()
	putBack := from.CopyDisks(t)
	from.Start(t)
	producer, consumer := start(t, a.GRPC, x.URI), start(t, x.URI, b.GRPC)
	push(t, a, "list", 200)
	awaitNoLag(t, producer, consumer)
	from.Stop()
	putBack()
	from.Start(t)
	var steps []string
	remedy := regexp.MustCompile(`pause -c (\S+); .* topic \S+(\.log\.default), delete it.*'(http.*)'`)
	testkit.Await(t, "the remedy", func() error {
		if steps = remedy.FindStringSubmatch(fmt.Sprint(producer.Progress().Trouble)); steps == nil {
			return fmt.Errorf("the trouble is %v", producer.Progress().Trouble)
		}
		return nil
	})
	feeds, err := admin.Dial([]string{a.GRPC})
	must(t, err)
	defer feeds.Close()
	_, err = feeds.Pause(t.Context(), steps[1])
	must(t, err)
	x.Delete(t, steps[2])
	resp, err := http.Post(strings.Replace(steps[3], "NODE-OF-TARGET:12380", to.HTTP, 1), "", nil)
	must(t, err)
	must(t, resp.Body.Close())
	_, err = feeds.Resume(t.Context(), steps[1])
	must(t, err)
	pairtest.AllArrives(t, a, b)
	awaitNoLag(t, producer, consumer)
}
