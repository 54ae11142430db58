package frontend

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// scannerOverlap is how long a node answers the SDK's scans after that became another node's job.
// It covers an SDK that hasn't heard of the new scanner yet, and one that asked the new scanner
// just before the change. Meanwhile a scan may get a key twice.
const scannerOverlap = 30 * time.Second

// Scanner knows for which namespaces this node answers the table scans that ZanKV's SDK sends to
// all leaders (see meta.View.Scanner). In doubt it answers, because the SDK can't notice missing
// keys.
type Scanner struct {
	duties atomic.Pointer[map[string]scanDuty] // by namespace; nil before the first view
}

type scanDuty struct {
	chosen bool        // SDKs rely on this node
	until  time.Time   // they may still do so before this time
	other  meta.Leader // the scanner, if every SDK that asks this node asks that one, too
}

// follow takes the next view. Only one goroutine may call it.
func (s *Scanner) follow(view *meta.View, self meta.NodeID) {
	duties := make(map[string]scanDuty, len(view.Namespaces))
	for name, ns := range view.Namespaces {
		duty := s.duty(name)
		if duty.chosen {
			duty.until = time.Now().Add(scannerOverlap)
		}
		duty.chosen, duty.other = true, meta.Leader{}
		if ns.SDKKnowsLeaders() {
			scanner := view.Scanner(ns)
			duty.chosen = scanner.Node == self
			// An SDK that asks a node without leaderships has an old view, which may lack the
			// scanner.
			leads := func(p meta.PartitionView) bool { return p.Leader.Node == self }
			if !duty.chosen && slices.ContainsFunc(ns.Partitions, leads) {
				duty.other = scanner
			}
		}
		duties[name] = duty
	}
	s.duties.Store(&duties)
}

func (s *Scanner) duty(namespace string) scanDuty {
	if duties := s.duties.Load(); duties != nil {
		return (*duties)[namespace]
	}
	return scanDuty{}
}

// Other is resp.Options.OtherScanner.
func (s *Scanner) Other(namespace string) (node uint64, partition int) {
	duty := s.duty(namespace)
	if time.Now().Before(duty.until) {
		return 0, 0
	}
	return uint64(duty.other.Node), duty.other.Partition.Number
}
