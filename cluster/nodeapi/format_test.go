package nodeapi

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

// describe writes the JSON tag and the kind of each field, following the types of this package.
func describe(b *strings.Builder, t reflect.Type, indent string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t.PkgPath() != reflect.TypeFor[Info]().PkgPath() {
		return
	}
	for i := range t.NumField() {
		if f := t.Field(i); f.Anonymous {
			describe(b, f.Type, indent)
		} else if tag := f.Tag.Get("json"); tag != "-" {
			fmt.Fprintf(b, "%s%s %s\n", indent, tag, f.Type.Kind())
			describe(b, f.Type, indent+"  ")
		}
	}
}

// TestFields pins the format. Nodes and callers share the types, so they would agree on a renamed field,
// and only another release would miss it.
func TestFields(t *testing.T) {
	var got strings.Builder
	for _, v := range []any{
		Info{}, Stats{}, TopKeys{}, RaftGroup{}, MemberChange{}, ReplicaEnd{}, LogSync{}, Roles{}, Checksum{},
		RangeRequest{}, RangeReply{}, TimeRepairs{}, Refusal{}, Primary{}, ScrubStatus{}, OptimizeStatus{},
	} {
		fmt.Fprintf(&got, "%T\n", v)
		describe(&got, reflect.TypeOf(v), "  ")
	}
	if want, err := os.ReadFile("testdata/fields"); err != nil || got.String() != string(want) {
		t.Errorf("the fields differ from testdata/fields (%v), which may only gain lines:\n%s", err, &got)
	}
}

func TestGroupOfAnotherRelease(t *testing.T) {
	const answer = `{"partition":"a-0","unknown":1,"raft_stat":{"id":1,"progress":{"2":{"match":5,"active":true}}}}`
	want := RaftGroup{Partition: "a-0", Stat: RaftStat{ID: 1, Progress: map[uint64]Follower{2: {Match: 5, Active: true}}}}
	var got RaftGroup
	if err := json.Unmarshal([]byte(answer), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
