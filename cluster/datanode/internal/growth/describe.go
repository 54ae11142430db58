package growth

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

var remedies = map[error]string{
	partition.ErrSwitching: "finish it with zankv-repair switchover, or end it with --abort",
	partition.ErrImporting: "end it with zankv-cdc import --cutover or --abort",
	partition.ErrSyncing:   "wait until zankv-repair status shows that it is complete",
}

func (s *Service) describe(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("namespace")
	partitions, err := strconv.Atoi(r.FormValue("partitions"))
	family, unknown := s.o.Table.Family(name)
	if err != nil || partitions < 1 || partitions > meta.MaxPartitions || unknown != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, errors.New("want a namespace that the node serves, and its new partitions"))
		return
	}
	check := r.FormValue("check") == "true"
	if check {
		s.o.Feeds.Growth().AwaitReady(r.Context(), family)
	}
	g := nodeapi.Growth{Copies: []nodeapi.Copy{}, Room: s.o.Space.Room() + s.o.Space.Reclaimable()}
	if spare := s.o.Space.Spare(); spare.Holder != "" && uint64(max(spare.Bytes, 0)) < g.Room {
		g.Room, g.Holder = uint64(max(spare.Bytes, 0)), spare.Holder
	}
	for _, h := range s.o.held(name) {
		s.describeReplica(&g, h, uint32(partitions))
	}
	for _, ns := range family {
		s.o.Feeds.Growth().Describe(r.Context(), &g, &ns.Meta, uint32(partitions), check)
	}
	s.spanning.describe(&g, family, uint32(partitions))
	nodeapi.Reply(w, g)
}

func (s *Service) describeReplica(g *nodeapi.Growth, h replicas.Held, partitions uint32) {
	one := nodeapi.Copy{Partition: h.Name(), Bytes: storedBytes(h)}
	if state := h.Growth().Copies(); state.Partitions == partitions {
		one.Progress, one.Complete = state.Progress, state.Complete
	}
	g.Copies = append(g.Copies, one)
	if err := s.copies.failure(h).err; err != nil {
		remedy := "free or repair its disk"
		if errors.Is(err, disk.ErrHeld) {
			remedy = "let that consumer catch up, remove it, or enlarge the disk"
		}
		g.Obstacles = append(g.Obstacles, nodeapi.Obstacle{
			Reason: fmt.Sprintf("node %d can't copy partition %s: %s", s.o.ID, h.Name(), redact.Data(err.Error())),
			Remedy: remedy + "; the copy begins again within a minute",
		})
	}
	name := h.Namespace.Meta.Name
	if err := h.Growth().Obstacle(); remedies[err] != "" {
		g.Obstacles = append(g.Obstacles, nodeapi.Obstacle{Reason: name + ": " + err.Error(), Remedy: remedies[err]})
	}
	if o := s.o.Feeds.Growth().Unlinked(&h.Namespace.Meta, h.Growth().Peers()); o != nil {
		g.Obstacles = append(g.Obstacles, *o)
	}
	if h.Growth().HasGroups() {
		g.Readers = append(g.Readers, nodeapi.Reader{Name: "the consumer groups of __cdc__:" + name, Dropped: true,
			Sees: "they are deleted: create them again, on the stream of each new partition"})
	}
	holding, _ := h.Holding() // a closed replica has no consumers
	for _, c := range holding.Consumers {
		if !changefeed.IsConsumer(c.ID) {
			g.Readers = append(g.Readers, nodeapi.Reader{Name: fmt.Sprintf("consumer %q of %s", c.ID, name), Dropped: true,
				Sees: "it is removed, and its position gets an error: start it again with a snapshot"})
		}
	}
}
