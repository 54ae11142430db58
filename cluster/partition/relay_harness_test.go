package partition

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// shape is a set of clusters with one partition each. Their ids are letters, and a link is named by
// two of them: "ab" leads from a to b. Links move only when a test says so.
type shape struct {
	t     *testing.T
	clock manual
	sides map[string]*side
	links []string
	flows map[string]*stream
}

func newShape(t *testing.T, links string) *shape {
	s := &shape{t: t, sides: map[string]*side{}, flows: map[string]*stream{}}
	for _, name := range strings.Fields(links) {
		s.link(name)
	}
	s.carry(s.links...)
	return s
}

// side returns a cluster, and starts it if it is new.
func (s *shape) side(id string) *side {
	if s.sides[id] == nil {
		s.sides[id] = newSide(s.t, id, 1, 1, s.clock.use())
	}
	return s.sides[id]
}

func (s *shape) part(id string) *cluster { return s.side(id).parts[0] }

// do runs commands, separated by commas, later than all writes so far. It returns the last reply.
func (s *shape) do(id, commands string) (reply string) {
	for _, command := range strings.Split(commands, ",") {
		s.clock.advance(time.Millisecond)
		reply = s.side(id).do(strings.Fields(command)...)
	}
	return reply
}

// link adds a link, and runs its first full sync.
func (s *shape) link(name string) {
	from, to := name[:1], name[1:]
	s.side(from).replicates(to)
	s.links = append(s.links, name)
	id := store.SenderID{Cluster: from, Namespace: "default"}
	s.flows[name] = &stream{t: s.t, from: s.part(from), to: s.part(to), id: id, target: to}
	s.sync(name)
}

func (s *shape) sync(name string) {
	s.side(name[:1]).fullSync(s.side(name[1:]), rand.New(rand.NewPCG(1, 2)), 0)
}

// carry replays what the sources of the links have, in this order.
func (s *shape) carry(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.flows[name].catchUp()
	}
}

// pass lets some rounds of 40 s pass, in which all links move except the paused ones, and the
// clusters raise their watermarks. Each cluster named in busy deletes a key in each round.
func (s *shape) pass(rounds int, busy string, paused ...string) {
	s.t.Helper()
	for range rounds {
		s.clock.advance(40 * time.Second)
		for _, id := range strings.Split(busy, "") {
			s.do(id, "set tmp:"+id+" 1, del tmp:"+id)
		}
		for _, name := range s.links {
			if !slices.Contains(paused, name) {
				s.carry(name)
			}
		}
		for id := range s.sides {
			s.part(id).leader().tickPeers()
		}
	}
}

// lose ends the links of a cluster, and takes it out of the shape.
func (s *shape) lose(id string) {
	s.links = slices.DeleteFunc(s.links, func(name string) bool { return strings.Contains(name, id) })
	delete(s.sides, id)
}

// forget makes a cluster forget another one.
func (s *shape) forget(id, gone string) {
	r := s.part(id).leader().replica
	must(s.t, r.ForgetSender(s.t.Context(), store.SenderID{Cluster: gone, Namespace: "default"}))
	must(s.t, r.RemovePeer(s.t.Context(), gone))
}

func (s *shape) status(id string) intake.ReplicationStatus {
	status, err := s.part(id).leader().replica.ReplicationStatus()
	must(s.t, err)
	return status
}

// sender returns what the target of a link reports about it.
func (s *shape) sender(name string) intake.SenderState {
	all := s.status(name[1:]).Senders
	return all[slices.IndexFunc(all, func(one intake.SenderState) bool { return one.ID.Cluster == name[:1] })]
}

// agree checks that the clusters have the same content, and that none has a conflict.
func (s *shape) agree(ids string) {
	s.t.Helper()
	for _, id := range strings.Split(ids, "") {
		s.side(ids[:1]).equals(s.side(id))
		records, _ := s.part(id).leader().conflictRows()
		for _, r := range records {
			s.t.Errorf("%s has a record of %s: %s, %s, from %s", id, r.Key, r.Action, r.Reason, r.Source.Cluster)
		}
	}
}

// watermarksRise checks that all watermarks pass the present, if all links move.
func (s *shape) watermarksRise(busy string) {
	s.t.Helper()
	present := s.clock.now().UnixNano()
	s.pass(2+len(s.sides), busy)
	for id := range s.sides {
		if got := s.status(id).Watermark; got < present {
			s.t.Errorf("the watermark of %s is still %s behind", id, time.Duration(present-got))
		}
	}
}
