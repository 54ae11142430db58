package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// Unreplicated is a namespace or database of which no other cluster has a complete copy.
type Unreplicated struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
}

// unreplicated adds the namespaces of a cluster that reach no other one. The way of a namespace
// stands for all its databases, so it gets a problem if one of them doesn't take that way.
func (s *Standing) unreplicated(ctx context.Context, from known, all []known) error {
	for _, ns := range from.top.Namespaces {
		copied := slices.ContainsFunc(all, func(to known) bool { return s.way(from.id, to.id, ns).carries() })
		home := clusterclient.DatabaseOf(from.top, ns).Home
		var lacking []string
		for _, to := range all {
			expected := !copied || s.way(from.id, to.id, home).carries()
			if to.id != from.id && expected && !s.way(from.id, to.id, ns).carries() {
				lacking = append(lacking, to.id)
			}
		}
		if len(lacking) == 0 {
			continue
		}
		if risk, err := atRisk(ctx, from, ns); err != nil {
			return err
		} else if !risk {
			continue
		}
		if !copied {
			s.Unreplicated = append(s.Unreplicated, Unreplicated{from.id, ns})
		}
		for _, to := range lacking {
			if s.way(from.id, to, ns) == nil {
				s.Ways = append(s.Ways, Way{
					From: from.id, To: to, Namespace: ns, State: WayMissing, Entries: -1, Seconds: -1,
					Problem: fmt.Sprintf("everything: %s has no %s", to, ns),
				})
			}
			if way := s.way(from.id, to, home); way.carries() {
				way.Without = append(way.Without, ns)
			}
		}
	}
	return nil
}

// includeDatabases makes the lag of each way unknown that leaves out databases.
func (s *Standing) includeDatabases() {
	for i := range s.Ways {
		if way := &s.Ways[i]; len(way.Without) > 0 {
			way.Entries, way.Seconds, way.Until = -1, -1, 0
			way.Problem = "databases that aren't replicated: " + strings.Join(way.Without, ", ")
		}
	}
}

// way returns the way of a namespace between two clusters, or nil.
func (s *Standing) way(from, to, namespace string) *Way {
	i := slices.IndexFunc(s.Ways, func(w Way) bool { return w.From == from && w.To == to && w.Namespace == namespace })
	if i < 0 {
		return nil
	}
	return &s.Ways[i]
}

// carries reports whether a way exists and has passed its full sync.
func (w *Way) carries() bool { return w != nil && w.Entries >= 0 }

// atRisk reports whether a cluster may have data of its own in a namespace: clients can write to
// it, or it has keys that no other cluster has sent. A standby needs no way back.
func atRisk(ctx context.Context, k known, namespace string) (bool, error) {
	roles, err := links.RolesOf(ctx, k.peer, namespace)
	if err != nil || !roles.Closed() {
		return true, err
	}
	places, err := k.peer.Places(ctx, namespace)
	if err != nil || len(links.Senders(places, namespace)) > 0 {
		return false, err
	}
	keys, err := links.KeysOf(ctx, k.peer, namespace)
	if err != nil && failure.Of(err).Code == failure.NotSupported {
		return true, nil
	}
	return keys > 0, err
}
