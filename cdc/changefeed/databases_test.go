package changefeed

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestChild(t *testing.T) {
	for _, c := range []struct{ uri, from, wantURI, wantFrom string }{
		{"kafka://b:9092/%7Bnamespace%7D", "snapshot", "kafka://b:9092/%7Bnamespace%7D", "snapshot"},
		{"kafka://b:9092", "latest", "kafka://b:9092", "latest"},
		{"redis://b/{changefeed}", "0=2-5", "redis://b/{changefeed}", FromFirstWrite},
		{"s3://b/prefix?format=parquet", "earliest", "s3://b/prefix?format=parquet", "earliest"},
		{"zankv://b:1,c:1?namespace=copy&idle=5s", "2-5", "zankv://b:1,c:1?idle=5s&namespace=copy_db3", FromFirstWrite},
	} {
		s := Spec{ID: "f", Namespace: "jobs", SinkURI: c.uri, From: c.from, AllDatabases: true, FromDatabases: []int{3}}
		s.SetDefaults()
		child := s.Child(3)
		if child.ID != "f_db3" || child.Namespace != "jobs_db3" ||
			child.SinkURI != c.wantURI || child.From != c.wantFrom {
			t.Errorf("%s: %+v", c.uri, child)
		}
		if later := s.Child(4); later.From != FromFirstWrite {
			t.Errorf("%s: a later database begins at %s", c.uri, later.From)
		}
		for _, one := range []*Spec{&s, &child} {
			if err := one.Validate(); err != nil {
				t.Errorf("%s: %v", c.uri, err)
			}
		}
	}
}

// An earlier release doesn't know the fields, so it finds a runner that doesn't fit.
func TestDatabasesAreNotDropped(t *testing.T) {
	parent := Spec{ID: "f", Namespace: "jobs", SinkURI: "file:///a", AllDatabases: true}
	parent.SetDefaults()
	parent.Runner = parent.FittingRunner()
	for _, s := range []Spec{parent, parent.Child(1)} {
		stored, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		var seen Spec
		unknown := strings.NewReplacer(`"all_databases":`, `"a":`, `"parent":`, `"b":`).Replace(string(stored))
		if err := json.Unmarshal([]byte(unknown), &seen); err != nil {
			t.Fatal(err)
		}
		if err := seen.Validate(); err == nil || !strings.Contains(err.Error(), "got lost") {
			t.Errorf("%s: %v", s.ID, err)
		}
	}
}
