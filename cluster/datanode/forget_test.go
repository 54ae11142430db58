package datanode

import (
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
)

// relay sends a write that dc-c made a moment from now, with a list of origins.
func (f *far) relay(namespace string, origins *replaypb.Origins) error {
	m := set("t:1", "v", f.clock+1)
	m.Origin = &event.Origin{Cluster: 1, Position: event.Position{Term: 1, Index: f.index + 1}}
	ev := event.Append(nil, &event.Event{Time: f.clock + 2, Term: 1, Mutations: []event.Mutation{m}})
	content, err := proto.Marshal(&replaypb.Range{Slices: []*replaypb.Slice{{Term: 1, Index: f.index + 1, Event: ev}}})
	must(f.t, err)
	covers := &replaypb.RangeHeader{
		From: &replaypb.Cursor{Position: f.at(), Done: math.MaxUint32},
		To:   &replaypb.Cursor{Position: &replaypb.Position{Term: 1, Index: f.index + 1}, Done: math.MaxUint32},
		Time: f.clock + 2, Origins: origins,
	}
	_, err = f.apply(&replaypb.Header{
		Namespace: namespace, Sender: f.sender(), Names: []string{"", "dc-c"},
		Covers: &replaypb.Header_Range{Range: covers},
		Size:   uint64(len(content)), PlainSize: uint64(len(content)),
	}, content)
	return err
}

// TestForgetOrigin checks what a database reports about a relay, and that forgetting a cluster in
// the namespace announces the full sync that the database needs.
func TestForgetOrigin(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const database = "default_db1"
		c := startCluster(t, 1, 1, 1, 0)
		must(t, c.createDatabase(1))
		must(t, c.database(1).Set(t.Context(), "k", "v", 0).Err())
		f := c.far(c.nodes[0])
		for _, f.cluster = range []string{"dc-c", "dc-b"} {
			adopt := &replaypb.AdoptRequest{Namespace: database, Sender: f.sender(), Position: f.at(), Time: f.clock}
			_, err := f.replay.Adopt(f.context(), adopt)
			must(t, err)
		}
		far := &replaypb.Origin{Cluster: "dc-e", Time: 77, Gap: &replaypb.Gap{After: 3, Before: 9}}
		far.Via = []string{"dc d"}
		origins := &replaypb.Origins{Time: f.clock, Origins: []*replaypb.Origin{far}}
		wantProblem(t, f.relay(database, origins), problem.Invalid)
		far.Via = []string{"dc-d"}
		must(t, f.relay(database, origins))

		moment, err := f.replay.Confirm(f.context(), &replaypb.ConfirmRequest{Namespace: database, Peer: "dc-b"})
		must(t, err)
		far.Via = []string{"dc-d", "dc-b"}
		if got := moment.GetOrigins().GetOrigins(); len(got) != 3 || !proto.Equal(got[2], far) {
			t.Errorf("origins %v, want dc-b, dc-c and %v", got, far)
		}
		places := func() *replaypb.PlacesResponse {
			p, err := f.replay.Places(f.context(), &replaypb.PlacesRequest{Namespace: database})
			must(t, err)
			return p
		}
		missing := &replaypb.Missing{Cluster: "dc-c", Latest: f.clock + 1, Have: f.clock}
		if s := places().Senders[0]; len(s.Missing) != 1 || !proto.Equal(s.Missing[0], missing) || s.NeedsSync != "" {
			t.Errorf("%v, want that %v is missing", s, missing)
		}

		var got georep.ForgetReply
		askJSON(t, c.nodes[0], "POST", "/syncer/forget/dc-c?namespace=default", 200, &got)
		if got.Senders != 1 || !slices.Equal(got.FullSyncs, []string{"dc-b"}) ||
			!strings.Contains(got.Message, "full sync") {
			t.Errorf("%+v", got)
		}
		p := places()
		i := slices.IndexFunc(p.Forgotten, func(o *replaypb.Origin) bool { return o.Cluster == "dc-c" })
		if len(p.Senders) != 1 || p.Senders[0].NeedsSync == "" || i < 0 || p.Forgotten[i].Time != f.clock {
			t.Errorf("after dc-c was forgotten: %v", p)
		}
	})
}
