package compare

import (
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

func TestCloseDocuments(t *testing.T) {
	document := func(text string) *rdb.Value { return &rdb.Value{Type: event.TypeJSON, String: []byte(text)} }
	for pair, want := range map[[2]string]bool{
		{`{"at":[1767225600.1234567],"n":1}`, `{"n":1,"at":[1767225600.1234565]}`}: true,
		{`1.2345678901234567e300`, `1.2345678901234569e300`}:                       true,
		{`1767225600.123`, `1767225600.124`}:                                       false,
		{`9007199254740993`, `9007199254740992`}:                                   false,
		{`"0.30000000000000004"`, `"0.3"`}:                                         false,
		{`[0.5]`, `[0.5,1]`}:                                                       false,
		{`{"a":null}`, `{"b":null}`}:                                               false,
		{`1`, `[1]`}:                                                               false,
	} {
		if got := equal(document(pair[0]), document(pair[1])); got != want {
			t.Errorf("%s: %v", pair, got)
		}
	}
}
