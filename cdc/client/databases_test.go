package client

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

func TestDatabases(t *testing.T) {
	names := []string{"jobs", "jobs_db11", "jobs_db2", "jobs_db3", "jobs_db16", "other_db1"}
	earlier := &replaypb.TopologyResponse{Namespaces: names}
	current := &replaypb.TopologyResponse{ // jobs_db3 is a namespace that merely has this name
		Namespaces: names, NamesDatabases: true, Databases: map[string]uint32{"jobs_db2": 2, "jobs_db11": 11},
	}
	for _, c := range []struct {
		top        *replaypb.TopologyResponse
		name, want string
	}{
		{current, "jobs", "[{jobs jobs 0} {jobs_db2 jobs 2} {jobs_db11 jobs 11}]"},
		{current, "jobs_db2", "[{jobs_db2 jobs 2}]"},
		{current, "jobs_db3", "[{jobs_db3 jobs_db3 0}]"},
		{earlier, "jobs", "[{jobs jobs 0} {jobs_db2 jobs 2} {jobs_db3 jobs 3} {jobs_db11 jobs 11}]"},
		{earlier, "other_db1", "[{other_db1 other_db1 0}]"},
	} {
		if got := fmt.Sprint(Databases(c.top, c.name)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
