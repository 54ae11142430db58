package serve

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Units are read as the generated code reads them, which importers of release 1.4.0 write with.
func TestImportUnits(t *testing.T) {
	encode := func(u *replaypb.ImportUnit, commands ...[][]byte) []byte {
		for _, args := range commands {
			u.Commands = append(u.Commands, &replaypb.ImportCommand{Args: args})
		}
		b, err := proto.Marshal(u)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	set, flush := [][]byte{{'S'}, {}, {'v'}}, [][]byte{{'F'}}
	first := encode(&replaypb.ImportUnit{Offset: 1, Step: 1 << 40, Time: -3}, set, set)
	units, ok := importUnits([][]byte{first, encode(&replaypb.ImportUnit{Offset: 2, Slots: []byte{7}}, flush)})
	const want = "[{1 1099511627776 -3 [[[83] [] [118]] [[83] [] [118]]] []} {2 0 0 [[[70]]] [7]}]"
	if got := fmt.Sprint(units); !ok || got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for name, bad := range map[string][]byte{
		"no command": encode(&replaypb.ImportUnit{Offset: 1}),
		"no name":    encode(&replaypb.ImportUnit{Offset: 1}, set, nil),
		"cut short":  first[:len(first)-1],
	} {
		if _, ok := importUnits([][]byte{first, bad}); ok {
			t.Errorf("%s: accepted", name)
		}
	}
}
