package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
)

func TestDatabaseLeftOut(t *testing.T) {
	syncer := changefeed.Spec{SinkURI: "zankv://b:1,b:2", Runner: changefeed.RunBySyncer}
	filtered := changefeed.Spec{SinkURI: "file:///a", Filter: changefeed.Filter{Tables: []string{"t"}}}
	all := changefeed.Spec{SinkURI: "https://h/", AllDatabases: true}
	to := func(uri string) changefeed.Spec { return changefeed.Spec{SinkURI: uri} }
	for name, c := range map[string]struct {
		spec, other changefeed.Spec
		unwritten   bool
		want        string // carried, or the severity and a part of the remedy
	}{
		"syncer":                  {spec: syncer, want: "problem run zankv-cdc sync"},
		"syncer has it":           {spec: syncer, other: to("zankv://b:2?idle=5s"), want: "carried"},
		"only a third cluster":    {spec: syncer, other: to("zankv://c:1"), want: "problem sync"},
		"never written":           {spec: syncer, unwritten: true, want: "note sync"},
		"a filter isn't a copy":   {spec: to("file:///a"), other: filtered, want: "problem update"},
		"filtered archive":        {spec: filtered, want: "note update -c f --all-databases"},
		"topic of one namespace":  {spec: to("kafka://k:1/t"), want: "note --namespace jobs_db1"},
		"child that isn't there":  {spec: all, want: "problem etcd"},
		"files for query engines": {spec: to("s3://b/p?format=parquet"), want: "note update"},
	} {
		var s, other feeds.Status
		s.Spec, other.Spec = c.spec, c.other
		s.Spec.ID, s.Spec.Namespace, other.Spec.ID, other.Spec.Namespace = "f", "jobs", "other", "jobs_db1"
		carried := feeds.DatabaseOf(&s, "jobs_db1", []feeds.Status{other}, time.Unix(1, 0)).Changefeed != ""
		f := leftOut(&s.Spec, "jobs_db1", c.unwritten, false)
		severity, remedy, _ := strings.Cut(c.want, " ")
		if carried != (severity == "carried") ||
			!carried && (f.Note != (severity == "note") || !strings.Contains(f.Action, remedy)) {
			t.Errorf("%s: carried: %v, %+v; want %s", name, carried, f, c.want)
		}
	}
}
