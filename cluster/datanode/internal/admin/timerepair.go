package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	// timeRepairTurn is how long a leader works on one request. It is well below nodeapi.PeerTimeout.
	timeRepairTurn = 2 * time.Second
	// timeRepairWait bounds a request for several partitions.
	timeRepairWait = 20 * time.Second
	// timeRepairsAtOnce bounds the partitions that are asked in parallel.
	timeRepairsAtOnce = 32
	// A partition's leader is asked again after leaderPause, for up to leaderWait.
	leaderPause, leaderWait = 50 * time.Millisecond, 5 * time.Second
)

var errClocksDiffer = errors.New("no majority of the nodes agrees on the time: correct their clocks first")

// timeRepairs sets partitions' clocks back.
type timeRepairs struct{ o *Options }

func (a timeRepairs) routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /cluster/time/repair", a.repairTimes)
	mux.HandleFunc("POST /cluster/time/repair/{partition}", a.repairTimeHere)
}

func keepsDeadlines(req *http.Request) (bool, error) {
	switch keep := req.URL.Query().Get("keep_deadlines"); keep {
	case "", "false", "true":
		return keep == "true", nil
	default:
		return false, fmt.Errorf("keep_deadlines=%.40q: want true or false", keep)
	}
}

// repairTimes answers POST /cluster/time/repair?namespace=<name>[&partition=<n>][&keep_deadlines=true]
// on any node. It has the leaders repair a namespace and its databases, or one partition. The status is
// 200 if all are complete, 503 if one has an error, and else 202.
func (a timeRepairs) repairTimes(w http.ResponseWriter, req *http.Request) {
	keep, err := keepsDeadlines(req)
	query := req.URL.Query()
	if query.Get("namespace") == "" {
		err = errors.New("namespace: want the name of a namespace")
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	ids, err := partitionsToRepair(a.o.Meta.View(), query)
	if err != nil {
		nodeapi.Refuse(w, http.StatusNotFound, err)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), timeRepairWait)
	defer cancel()
	answer, status := nodeapi.TimeRepairs{
		Complete: true, Partitions: make([]nodeapi.TimeRepair, len(ids)),
	}, http.StatusOK
	var group errgroup.Group
	group.SetLimit(timeRepairsAtOnce)
	for i, id := range ids {
		group.Go(func() error {
			answer.Partitions[i] = a.repairTimeOf(ctx, id, keep)
			return nil
		})
	}
	_ = group.Wait() // each reply carries its own error
	for _, p := range answer.Partitions {
		if p.Error != "" {
			answer.Complete, answer.Message, status = false, p.Partition+": "+p.Error, http.StatusServiceUnavailable
			break
		}
		if !p.Complete {
			answer.Complete, answer.Message, status = false, "there is more to do: repeat the request", http.StatusAccepted
		}
	}
	nodeapi.ReplyStatus(w, status, answer)
}

func partitionsToRepair(view *meta.View, query url.Values) ([]meta.PartitionID, error) {
	name, number := query.Get("namespace"), query.Get("partition")
	ids, err := metacache.PartitionsNamed(view, name)
	if err != nil || !query.Has("partition") {
		return ids, err
	}
	ids = slices.DeleteFunc(ids, func(id meta.PartitionID) bool {
		return id.Namespace != name || strconv.Itoa(id.Number) != number
	})
	if len(ids) == 0 {
		return nil, fmt.Errorf("namespace %.80q has no partition %.40q", name, number)
	}
	return ids, nil
}

// repairTimeOf gives a partition's leader one turn. It waits a while for a leader. If ctx
// has ended before, the partition is left to the next request.
func (a timeRepairs) repairTimeOf(ctx context.Context, id meta.PartitionID, keep bool) nodeapi.TimeRepair {
	if ctx.Err() != nil {
		return nodeapi.TimeRepair{Partition: id.String()}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaderWait)
	defer cancel()
	for {
		got, err := a.askToRepairTime(ctx, id, keep)
		if err == nil {
			return got
		}
		if wait.For(ctx, leaderPause) != nil {
			return nodeapi.TimeRepair{Partition: id.String(), Error: err.Error()}
		}
	}
}

func (a timeRepairs) askToRepairTime(ctx context.Context, id meta.PartitionID, keep bool) (got nodeapi.TimeRepair,
	err error) {
	view := a.o.Meta.View()
	p := view.Partition(id)
	if p == nil {
		return got, errors.New("it was removed")
	}
	leader := view.Nodes[a.o.Table.LeaderOf(id.Namespace, id.Number, p)]
	if leader == nil {
		return got, errors.New("it has no leader")
	}
	if leader.EventFormat < event.SetBackFormat {
		why := fmt.Sprintf("its leader, node %d, has to be upgraded", leader.ID)
		return nodeapi.TimeRepair{Partition: id.String(), Error: why}, nil
	}
	query := url.Values{"keep_deadlines": {strconv.FormatBool(keep)}}
	err = nodeapi.AskPeer(ctx, a.o.Peers, http.MethodPost, leader, "/cluster/time/repair/"+id.String(), query, &got)
	return got, err
}

// repairTimeHere answers POST /cluster/time/repair/<namespace>-<n> for a partition that is led here. On
// any other node the status is 421. A refusal that another attempt wouldn't change is in the reply.
func (a timeRepairs) repairTimeHere(w http.ResponseWriter, req *http.Request) {
	keep, err := keepsDeadlines(req)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	var done partition.TimeRepair
	if err = errClocksDiffer; !a.o.Clock.Status().Disputed {
		done, err = r.RepairTime(req.Context(), keep, timeRepairTurn)
	}
	if done.SetBack > 0 {
		a.o.Logger.Warn("a partition's time was set back", "partition", r.Name(), "by", done.SetBack.String())
	}
	got := nodeapi.TimeRepair{
		Partition: r.Name(), Complete: done.Complete, SetBack: done.SetBack.Seconds(), Moved: done.Moved,
		Returned: done.Returned, VersionsAhead: r.TimeStatus().VersionsAhead.Seconds(),
	}
	switch {
	case err == nil:
		nodeapi.Reply(w, got)
	case errors.Is(err, partition.ErrOldFormat), errors.Is(err, errClocksDiffer):
		got.Error = err.Error()
		nodeapi.Reply(w, got)
	case done != partition.TimeRepair{}: // report the progress; the next request finds the new leader
		nodeapi.Reply(w, got)
	case errors.Is(err, partition.ErrNotLeader):
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
	default:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	}
}
