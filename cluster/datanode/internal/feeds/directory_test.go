//zankv:test system
package feeds

import (
	"errors"
	"testing"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

// fixedView is a store of which only the view is read.
type fixedView struct {
	meta.Store
	view meta.View
}

func (f *fixedView) View() *meta.View { return &f.view }

// A node accepts calls before it has read the metadata, and reads them before it opens the namespaces. Readers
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
		d := directory{&Service{o: Options{Meta: &fixedView{view: c.view}, Table: replicas.NewTable()}}}
		if _, err := d.Source("default", 0); err == nil || errors.Is(err, feed.ErrUnknown) != c.unknown {
			t.Errorf("%s: the replica: %v", name, err)
		}
		if _, err := d.Partitions(t.Context(), "default"); errors.Is(err, feed.ErrUnknown) != c.unknown {
			t.Errorf("%s: the partitions: %v", name, err)
		}
	}
}
