package status

import (
	"context"

	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
)

// followSwitches asks the targets of switches that are under way.
func (s *survey) followSwitches(ctx context.Context) error {
	for i := 0; i < len(s.all); i++ {
		for _, side := range s.all[i].sides {
			sw := side.Switch
			if sw == nil || s.find(sw.To.Cluster) != nil || len(sw.Nodes) == 0 || s.tried[sw.Nodes[0]] {
				continue
			}
			if err := s.askLinked(ctx, sw.Nodes); err != nil {
				return err
			}
		}
	}
	return nil
}

// primaries adds the verdicts on the namespaces that replicate, or that several clusters have.
func (s *survey) primaries() {
	all := map[string][]primaries.Cluster{}
	for _, k := range s.all {
		for ns, side := range k.sides {
			all[ns] = append(all[ns], links.Described(k.peer, k.top, side, k.places[ns]))
		}
	}
	s.Namespaces = primaries.Judge(all)
}
