package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/replay"
)

// known is a cluster that answers.
type known struct {
	id     string
	peer   *client.Cluster
	top    *replaypb.TopologyResponse
	places map[string][]*replaypb.PlacesResponse // by namespace
	sides  map[string]*primacy.Side              // by namespace, without databases
	feeds  []admin.Status
}

// survey finds the clusters that replicate with each other.
type survey struct {
	*Standing
	only  string // the namespace to look at; "" for all
	all   []known
	tried map[string]bool // addresses
	// topics reads the Kafka topics of sources that don't answer.
	topics links.Topics
}

func (s *survey) close() {
	for _, k := range s.all {
		k.peer.Close()
	}
}

// find returns the cluster with an id, or nil if it doesn't answer.
func (s *survey) find(id string) *known {
	if i := slices.IndexFunc(s.all, func(k known) bool { return k.id == id }); i >= 0 {
		return &s.all[i]
	}
	return nil
}

// askGiven adds the clusters of the user's addresses. If a cluster that answers has a node at one of them, that
// address stands for it, whether it is silent or leads to a stranger.
func (s *survey) askGiven(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		if answers, err := s.ask(ctx, node); err != nil {
			return err
		} else if !answers {
			s.Silent = append(s.Silent, node)
		}
	}
	for _, k := range s.all {
		if address := k.peer.Addresses(); !k.has(address) && s.knows(address) {
			canvass.Warn(ctx, address, fmt.Sprintf("it leads to cluster %.80q, but another has registered it", k.id))
			s.close()
			s.all, s.Silent, s.Unchecked, s.tried = nil, nil, nil, map[string]bool{}
			return s.askGiven(ctx, slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return n == address }))
		}
	}
	for _, address := range s.Silent {
		if s.knows(address) {
			canvass.Warn(ctx, address, "it doesn't answer")
		}
	}
	s.Silent = slices.DeleteFunc(s.Silent, s.knows)
	return nil
}

func (k known) has(address string) bool {
	return slices.ContainsFunc(k.top.Nodes, func(n *replaypb.Node) bool { return n.Grpc == address })
}

// knows reports whether an address is that of a node whose cluster answers.
func (s *survey) knows(address string) bool {
	return slices.ContainsFunc(s.all, func(k known) bool { return k.has(address) })
}

// ask adds the cluster of some nodes. It returns false if none of them answers, or if a partition has no
// leader.
func (s *survey) ask(ctx context.Context, nodes ...string) (answers bool, err error) {
	for _, node := range nodes {
		s.tried[node] = true
	}
	k := known{peer: client.Dial(nodes), places: map[string][]*replaypb.PlacesResponse{}}
	if k.top, err = k.peer.Topology(ctx, ""); err != nil || s.find(k.top.Cluster) != nil {
		k.peer.Close()
		return err == nil, ctx.Err()
	}
	k.id = k.top.Cluster
	other := func(name string) bool { return s.only != "" && !database.Belongs(name, s.only) }
	k.top = proto.CloneOf(k.top)
	k.top.Namespaces = slices.DeleteFunc(k.top.Namespaces, other)
	k.sides, err = k.peer.Sides(ctx, client.WithProfiles(k.top, k.top.Namespaces), 0)
	if err != nil || slices.ContainsFunc(slices.Collect(maps.Values(k.sides)), unknown) {
		k.peer.Close()
		return false, cmp.Or(ctx.Err(), err)
	}
	if k.feeds, err = links.ListFeeds(ctx, k.peer, ""); err != nil {
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("the changefeeds of %s: %v", k.id, err))
	}
	k.feeds = slices.DeleteFunc(k.feeds, func(f admin.Status) bool { return other(f.Spec.Namespace) })
	s.all = append(s.all, k)
	for _, n := range k.top.Nodes {
		s.tried[n.Grpc] = true
	}
	for _, ns := range k.top.Namespaces {
		if k.places[ns], err = k.peer.Places(ctx, ns); err != nil {
			return true, err
		}
	}
	return true, nil
}

// askLinked is ask for nodes that a cluster has named. It leaves them out if they must not get the user's secrets.
func (s *survey) askLinked(ctx context.Context, nodes []string) (err error) {
	if direct.Entrusted(ctx, nodes) {
		_, err = s.ask(ctx, nodes...)
	}
	return err
}

func unknown(side *primacy.Side) bool { return !side.Known() }

// ids returns the clusters that answer, and those that they know of.
func (s *survey) ids() (ids []string) {
	for _, k := range s.all {
		ids = append(ids, k.id)
		for _, places := range k.places {
			ids = append(ids, links.Neighbours(places)...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// many reports whether there are more than two clusters.
func (s *survey) many() bool { return len(s.ids()) > 2 }

// follow asks the clusters that changefeeds lead to, if there are more than two clusters.
func (s *survey) follow(ctx context.Context) error {
	for i := 0; i < len(s.all) && s.many(); i++ {
		for _, f := range s.all[i].feeds {
			c, err := replay.ParseURI(f.Spec.SinkURI)
			if err != nil || slices.ContainsFunc(c.Nodes, func(node string) bool { return s.tried[node] }) {
				continue
			}
			if err := s.askLinked(ctx, c.Nodes); err != nil {
				return err
			}
		}
	}
	if s.many() {
		s.Unreachable = slices.DeleteFunc(s.ids(), func(id string) bool { return s.find(id) != nil })
	}
	return nil
}
