//zankv:test system
package georep

import (
	"errors"
	"testing"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/serve"
)

// fixedView is a store of which only the view is read.
type fixedView struct {
	meta.Store
	view meta.View
}

func (f *fixedView) View() *meta.View { return &f.view }

// A node accepts calls before it has read the metadata, and reads them before it opens the namespaces. Callers
// give up on a namespace that is unknown.
func TestStartingNodeDeniesNoNamespace(t *testing.T) {
	listed := map[string]*meta.NamespaceView{"default": {Partitions: make([]meta.PartitionView, 1)}}
	for name, c := range map[string]struct {
		view    meta.View
		unknown bool
	}{
		"no metadata":       {},
		"not opened":        {view: meta.View{Revision: 1, Namespaces: listed}},
		"no such namespace": {view: meta.View{Revision: 1}, unknown: true},
	} {
		store, table := &fixedView{view: c.view}, replicas.NewTable()
		_, _, err := replayDirectory{meta: store, table: table}.Target("default", 0)
		if errors.Is(err, serve.ErrUnknown) != c.unknown {
			t.Errorf("%s: the partition: %v", name, err)
		}
		_, err = (&Profiles{Meta: store, Table: table}).Describe("default")
		if (client.Classify(err) == client.Final) != c.unknown {
			t.Errorf("%s: the profile: %v", name, err)
		}
	}
}
