package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/replay/viakafka"
)

// Blocked is a link that its source's nodes hold, or a producer or consumer that can't use a topic of its namespace.
type Blocked struct {
	Cluster    string `json:"cluster"`
	Namespace  string `json:"namespace"`
	Changefeed string `json:"changefeed"`
	Reason     string `json:"reason"`
	Action     string `json:"action"`
}

// blocking are the troubles with a topic that last until an administrator acts.
var blocking = []changefeed.Code{changefeed.CodeTopic, changefeed.CodeBrokerAuth, changefeed.CodeHistory}

// BlockedBy returns the trouble that blocks a changefeed as an end of a link through Kafka, or nil.
func BlockedBy(f *admin.Status) *changefeed.Trouble {
	if _, ok := viakafka.LinkOf(&f.Spec); !ok || f.Spec.Paused {
		return nil
	}
	for n := range f.Partitions {
		if t := f.Progress[n].Trouble; t != nil && slices.Contains(blocking, t.Code) {
			return t
		}
	}
	return nil
}

// holdOf returns the reason why the nodes hold some partition of a changefeed, or nil.
func holdOf(f *admin.Status) *changefeed.Trouble {
	for n := range f.Partitions {
		if t := f.Hold(n); t != nil {
			return t
		}
	}
	return nil
}

// blocked adds the links that are held, and the blocked ends of links through Kafka.
func (s *survey) blocked() {
	for _, k := range s.all {
		for _, f := range k.feeds {
			hold := holdOf(&f)
			for i, way := range s.Ways {
				if hold != nil && way.From == k.id && way.Namespace == f.Spec.Namespace && way.State == WayIdle {
					s.Ways[i].State = WayHeld
				}
			}
			if t := cmp.Or(hold, BlockedBy(&f)); t != nil {
				action := remedy.Cluster{Nodes: strings.Join(k.peer.Nodes(), ",")}.Complete(t.Action)
				s.Blocked = append(s.Blocked, Blocked{k.id, f.Spec.Namespace, f.Spec.ID, t.Reason, action})
			}
		}
	}
}
