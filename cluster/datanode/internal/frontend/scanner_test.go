//zankv:test system
package frontend

import (
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// scanners are the scanners of the nodes 1 to 3, with one namespace.
type scanners struct {
	t     *testing.T
	view  meta.View
	ns    meta.NamespaceView
	nodes [4]Scanner
}

func newScanners(t *testing.T, leaders ...meta.NodeID) *scanners {
	s := &scanners{t: t}
	s.ns.Forward, s.ns.SDKRouting, s.ns.Partitions = true, true, make([]meta.PartitionView, len(leaders))
	s.view.Namespaces = map[string]*meta.NamespaceView{"default": &s.ns}
	s.view.Nodes = map[meta.NodeID]*meta.NodeView{1: {Live: true}, 2: {Live: true}, 3: {Live: true}}
	for p, id := range leaders {
		s.lead(p, id)
	}
	return s
}

func (s *scanners) lead(partition int, id meta.NodeID) {
	s.view.Revision++
	leader := meta.Leader{Partition: meta.PartitionID{Number: partition}, Node: id}
	s.ns.Partitions[partition] = meta.PartitionView{Leader: leader, Announced: s.view.Revision}
	s.show()
}

func (s *scanners) show() {
	for id := range s.view.Nodes {
		s.nodes[id].follow(&s.view, id)
	}
}

func (s *scanners) want(when string, want ...int) {
	s.t.Helper()
	got := slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool {
		node, partition := s.nodes[id].Other("default")
		if node != 0 && s.ns.Partitions[partition].Leader.Node != meta.NodeID(node) {
			s.t.Errorf("%s: the scanner %d doesn't lead partition %d", when, node, partition)
		}
		return node != 0
	})
	if !slices.Equal(got, want) {
		s.t.Errorf("%s: nodes %v answer, want %v", when, got, want)
	}
}

// TestScanner follows the duty through changes. After each, an SDK with the former view must still
// find a node that answers.
func TestScanner(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newScanners(t, 2, 1, 3, 2)
		s.want("at the beginning", 2)
		s.lead(3, 1)
		s.want("after a change of a younger leadership", 2)
		s.lead(3, 2)

		time.Sleep(time.Hour)
		s.lead(0, 3)
		s.want("after a change of the oldest leadership", 1, 2)
		time.Sleep(scannerOverlap - time.Second)
		s.show()
		s.want("before the overlap ends", 1, 2)
		time.Sleep(time.Second)
		s.want("after the overlap", 1)

		s.lead(3, 3)
		s.want("with a node that leads nothing", 1, 2)
		s.lead(3, 2)
		s.view.Nodes[1].Live = false
		s.show()
		time.Sleep(scannerOverlap)
		s.want("after the scanner has left", 3)
		s.view.Nodes[2].Live, s.view.Nodes[3].Live = false, false
		s.show()
		s.want("without live nodes", 1, 2, 3)
	})
}

// TestScannerAfterSetting checks that an SDK which still asks only its gateway gets an answer.
func TestScannerAfterSetting(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newScanners(t, 1, 2, 3)
		s.ns.SDKRouting = false
		s.show()
		time.Sleep(time.Hour)
		s.want("without the setting", 1, 2, 3)
		s.ns.SDKRouting = true
		s.show()
		s.want("when it is set", 1, 2, 3)
		time.Sleep(scannerOverlap)
		s.want("later", 1)
	})
}
