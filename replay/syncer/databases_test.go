package syncer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

// A namespace includes its databases, but no namespace that only has such a name.
func TestDefinesDatabases(t *testing.T) {
	a := newSide(t, "dc-a", "jobs", "jobs_db1", "jobs_db2", "other", "gone")
	b := newSide(t, "dc-b", "jobs", "other", "gone")
	a.databases.Store(&map[string]uint32{"jobs_db1": 1, "jobs_db3": 3})
	first, _ := mustOpen(t, a, b, func(o *Options) { o.Namespaces, o.Bandwidth = []string{"jobs"}, new(int64(5000)) })
	if first.names() != "jobs,jobs_db1" {
		t.Errorf("jobs is %s", first.names())
	}
	for name, want := range map[string]bool{"jobs_db1": true, "jobs_db2": false, "jobs_db3": true, "other_db1": false} {
		if got := first.takes(&changefeed.Spec{ID: ChangefeedID(name, "dc-b"), Namespace: name}); got != want {
			t.Errorf("takes %s: %v", name, got)
		}
	}
	if one, _ := mustOpen(t, a, b, func(o *Options) { o.Namespaces = []string{"jobs_db1"} }); one.names() != "jobs_db1" {
		t.Errorf("jobs_db1 is %s", one.names())
	}

	// A deleted namespace doesn't hold up the databases of another one.
	s, _ := mustOpen(t, a, b, func(o *Options) { o.Namespaces = []string{"gone", "jobs"} })
	a.set("jobs", "jobs_db1", "jobs_db3")
	var later *changefeed.Feed
	testkit.Await(t, "the changefeed of a later database", func() error {
		err := s.look(t.Context())
		if later = a.registry.View().Feeds["sync-jobs_db3-to-dc-b"]; later == nil {
			return fmt.Errorf("there is none after %v", err)
		}
		return nil
	})
	if !strings.Contains(later.Spec.SinkURI, "bandwidth=5000") {
		t.Errorf("its sink is %s, want the bandwidth of its namespace", later.Spec.SinkURI)
	}
}
