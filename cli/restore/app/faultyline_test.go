package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestRestoreRepeatsDamagedData(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 1)
		line := &testkit.FaultyLine{Marker: "Ada"}
		line.Out.Store(2)
		ctx := direct.WithNetwork(t.Context(), line.Dial(direct.Network(pairtest.Context(t))))
		var out bytes.Buffer
		args := []string{"restore", "-lookup", s.GRPC, "-data", file(t)}
		code := program.Run(ctx, New(strings.NewReader(""), &out, &out), args)
		if got := s.Client.Get(t.Context(), "users:42").Val(); code != 0 || got != "Ada" || !line.Spent() {
			t.Errorf("exit %d with the value %q; all flips happened: %t\n%s", code, got, line.Spent(), &out)
		}
	})
}
