package doctor

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/replay/syncer"
)

// A link's hosts come from its definition, and not from the operator who pastes the advice.
func TestAdviceQuotesAddresses(t *testing.T) {
	here := client.Dial([]string{"[::1]:1"})
	defer here.Close()
	var link feeds.Status
	link.Spec = changefeed.Spec{ID: syncer.ChangefeedID("n", "b"), SinkURI: "zankv://b:1,$HOST:1?tls=true"}
	l := namespaceLinks{&replaypb.TopologyResponse{Cluster: "a"}, here.String(), "n", nil, []feeds.Status{link}}
	got := l.restartTo("b") + "\n" + l.restartFrom("b")
	for _, want := range []string{
		"--source '[::1]:1' --target 'b:1,$HOST:1' ", "--source 'b:1,$HOST:1' --target '[::1]:1' ",
		"resume --nodes 'b:1,$HOST:1' ",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s in it", got, want)
		}
	}
}
