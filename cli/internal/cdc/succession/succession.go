// Package succession moves changefeeds from one cluster to another, which continues their Kafka streams.
//
// In a planned switch, Drain pauses the changefeeds after the last change of the closed cluster. TakeOver then
// defines their successors, and Retire removes them. After a failure only TakeOver is possible. Each call may
// be repeated. cdc/kafka/DESIGN.md explains how a successor fences the earlier writer.
package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Move is a changefeed that goes to another cluster.
type Move struct {
	// Spec is the definition in the cluster From.
	From string          `json:"from"`
	Spec changefeed.Spec `json:"definition"`
	// Drained says that the stream ends exactly with the last change of From.
	Drained bool `json:"drained,omitempty"`
}

// Stay is a changefeed that can't move.
type Stay struct {
	ID     string
	Kafka  bool
	Reason string
}

func (s Stay) String() string { return fmt.Sprintf("changefeed %s can't move: %s", s.ID, s.Reason) }

// Plan sorts the changefeeds of from. It leaves out those of which to has its own, with another destination.
func Plan(from, to *profile.Profile) (moves []Move, stays []Stay) {
	for _, spec := range from.Changefeeds {
		m, there := Move{From: from.Cluster, Spec: spec}, to.Changefeed(spec.ID)
		why := spec.Immovable()
		switch {
		case there != nil && (why != "" || !m.sharesStream(there, to.Cluster) && !m.sharesTopic(there)):
			continue
		case there != nil && !m.sharesStream(there, to.Cluster):
			why = fmt.Sprintf("%s has another changefeed with this id and topic: remove that one", to.Cluster)
		case why == "" && !from.SamePartitions(to):
			why = Unequal(from, to)
		}
		if why == "" {
			moves = append(moves, m)
		} else {
			stays = append(stays, Stay{spec.ID, spec.Keyed(), why})
		}
	}
	return moves, stays
}

// Unequal returns why no stream can move between namespaces with unequal partitions, and what to do.
func Unequal(from, to *profile.Profile) string {
	remedy := "create it with another topic and --from snapshot"
	small, large := from, to
	if small.Partitions > large.Partitions {
		small, large = to, from
	}
	if from.Hash == to.Hash && small.Partitions > 0 && large.Partitions%small.Partitions == 0 {
		remedy = fmt.Sprintf("grow the namespace in %s to %d partitions, or %s",
			small.Cluster, large.Partitions, remedy)
	}
	return fmt.Sprintf("keys have other partitions in %s (%d by %s) than in %s (%d by %s), so their changes would "+
		"lose their order: %s", to.Cluster, to.Partitions, to.Hash, from.Cluster, from.Partitions, from.Hash, remedy)
}

// AdoptLayout gives a takeover that an operator has defined the topic's layout, as its last known writer had it.
// noted are the profiles of other clusters.
func AdoptLayout(spec *changefeed.Spec, noted map[string]*profile.Profile) {
	var last *changefeed.Spec
	for cluster, p := range noted {
		other := p.Changefeed(spec.ID)
		if other != nil && other.Founder(cluster) == spec.Takeover.Founder &&
			(last == nil || other.Turn() > last.Turn()) {
			last = other
		}
	}
	if last != nil {
		spec.OnGrowth, spec.Layout = cmp.Or(spec.OnGrowth, last.OnGrowth), last.Layout
	}
}

// HasSuccessor reports whether another cluster has taken the stream over.
func (m *Move) HasSuccessor(in *profile.Profile) bool {
	there := in.Changefeed(m.Spec.ID)
	return there != nil && m.sharesStream(there, in.Cluster) && there.Turn() > m.Spec.Turn()
}

func (m *Move) sharesStream(other *changefeed.Spec, cluster string) bool {
	return other.Founder(cluster) == m.Spec.Founder(m.From) && other.Namespace == m.Spec.Namespace
}

func (m *Move) sharesTopic(other *changefeed.Spec) bool {
	pinned := m.Successor(nil)
	pinned.PinTopic()
	return other.SinkURI == pinned.SinkURI
}

// Seamless reports whether the successor begins with the first change after its cluster's opening. Hashes would change
// with the key, which never leaves its cluster.
func (m *Move) Seamless() bool {
	return m.Drained && (m.Spec.Handover || m.Spec.ContinuesFromLog()) && !m.Spec.HashesValues()
}

// Successor returns the definition that continues the stream. opened has the positions at which its cluster
// was opened, by namespace and partition. Without them it begins with a snapshot.
func (m *Move) Successor(opened map[string][]string) changefeed.Spec {
	s := m.Spec
	s.From, s.Archive = changefeed.FromSnapshot, "" // an archive has the other cluster's log
	s.Takeover = &changefeed.Takeover{
		Founder: m.Spec.Founder(m.From), Turn: max(uint64(time.Now().UnixMilli()), m.Spec.Turn()+1),
	}
	s.Runner = s.FittingRunner()
	if s.Takeover.Opened = Positions(&s, opened); m.Seamless() {
		s.Takeover.After, s.Handover = s.Takeover.Opened, true
	}
	return s
}

// Positions returns those of a changefeed's namespaces in the form of changefeed.Takeover.
func Positions(s *changefeed.Spec, opened map[string][]string) map[string]string {
	lists := map[string]string{}
	for number := range database.Count {
		name := database.Name(s.Namespace, number)
		var list []string
		for partition, at := range opened[name] {
			list = append(list, fmt.Sprintf("%d=%s", partition, at))
		}
		if len(list) > 0 && (number == 0 || s.AllDatabases) {
			lists[name] = strings.Join(list, ",")
		}
	}
	return lists
}

// TakeOver defines the successor in a cluster. It replaces a changefeed that had an earlier turn of the stream.
// existed says that the successor was there already.
func (m *Move) TakeOver(ctx context.Context, to *admin.Client, cluster string, opened map[string][]string,
) (existed bool, err error) {
	switch there, err := to.Get(ctx, m.Spec.ID); {
	case isMissing(err):
	case err != nil:
		return false, err
	case !m.sharesStream(&there.Spec, cluster):
		return false, fmt.Errorf("%s has another changefeed %s: remove it", cluster, m.Spec.ID)
	case there.Spec.Turn() > m.Spec.Turn():
		return true, nil
	default:
		if err := remove(ctx, to, m.Spec.ID); err != nil {
			return false, err
		}
	}
	_, err = to.Create(ctx, m.Successor(opened))
	return false, err
}

// Retire removes the changefeed from its cluster, so that it holds no log there. It leaves one that a later
// switch has brought back.
func (m *Move) Retire(ctx context.Context, from *admin.Client) error {
	if there, err := from.Get(ctx, m.Spec.ID); err == nil && there.Spec.Turn() > m.Spec.Turn() {
		return nil
	}
	return remove(ctx, from, m.Spec.ID)
}

func remove(ctx context.Context, service *admin.Client, id string) error {
	if err := service.Remove(ctx, id); !isMissing(err) {
		return err
	}
	return nil
}

func isMissing(err error) bool {
	e, ok := errors.AsType[*admin.Error](err)
	return ok && e.Code == admin.NotFound
}
