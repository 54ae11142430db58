package app

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A mask hides its field, or create warns. query and the metrics count what the records lack.
func TestMasksAreTriedAndCounted(t *testing.T) {
	t.Parallel()
	c := newNodeCluster(t, "dc-a", 2)
	for _, line := range []string{"hset users:1 name Ada attr:token SECRET a=b SECRET email plain",
		"set users:1:pin SECRET", "hset orders:1 card 1", "setrange users:large 2000000 x"} {
		if err := c.Do(t.Context(), words(line)...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "SECRET") {
			t.Errorf("the sink got %s", body)
		}
	}))
	defer hook.Close()
	feed := " -c f --nodes " + c.grpc
	warned := func(r result, masks ...string) {
		t.Helper()
		for _, m := range masks {
			if r.check(0, "", "warning: mask "+m+" matches no") != nil ||
				strings.Count(r.stderr, "warning: mask") != len(masks) {
				t.Fatalf("want warnings of %q: %+v", masks, r)
			}
		}
	}
	r := command(t, "changefeed create"+feed+` --table users --mask users:email,users:*:a\=b=x,*:card`+
		` --drop-field users:*:attr\:token,users:*:pin --sink-uri `+hook.URL)
	warned(r, "users:email", "*:card")
	testkit.Await(t, "the large value's count", func() error {
		answer, err := http.Get("http://" + c.http + "/metrics")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if !regexp.MustCompile(`zankv_changefeed_too_large_records_total\{.*\} [1-9]`).Match(text) {
			return fmt.Errorf("no metric has it: %v", err)
		}
		return nil
	})
	warned(command(t, "changefeed update"+feed+" --no-filter --no-confirm"), "users:email")
	counts := regexp.MustCompile(`matches +0 for mask users:email\n(matches +[1-9].*\n){4}`)
	testkit.Await(t, "the counts of both owners", func() error {
		if out := must(t, "changefeed query"+feed); !counts.MatchString(out) || strings.Contains(out, "backfill") {
			return errors.New(out)
		}
		return nil
	})
}

func TestOnlyExistingStreamsGetAWarning(t *testing.T) {
	t.Parallel()
	c := newNodeCluster(t, "dc-a", 1)
	for _, line := range []string{"hset users:1 name Ada", "xadd outbox:1 * f v"} {
		if err := c.Do(t.Context(), words(line)...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	for table, want := range map[string]bool{"users": false, "outbox": true} {
		r := command(t, fmt.Sprintf("changefeed create -c %s --table %[1]s --records state --nodes %s --sink-uri %s",
			table, c.grpc, hook.URL))
		if r.code != 0 || strings.Contains(r.stderr, `--records changes: see "An outbox"`) != want {
			t.Errorf("%s: %+v", table, r)
		}
	}
}
