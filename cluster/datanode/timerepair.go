package datanode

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
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	// timeRepairTurn is how long a leader works on one request. It is well below peerTimeout.
	timeRepairTurn = 2 * time.Second
	// timeRepairWait bounds a request for several partitions.
	timeRepairWait = 20 * time.Second
)

var errClocksDiffer = errors.New("no majority of the nodes agrees on the time: correct their clocks first")

func (n *Node) timeRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /cluster/time/repair", n.repairTimes)
	mux.HandleFunc("POST /cluster/time/repair/{partition}", n.repairTimeHere)
}

// timeReply is what one request has done to a partition. See partition.TimeRepair.
type timeReply struct {
	Partition     string  `json:"partition"`
	Complete      bool    `json:"complete"`
	SetBack       float64 `json:"set_back_seconds"`
	Moved         int     `json:"deadlines_moved"`
	Returned      bool    `json:"keys_returned"`
	VersionsAhead float64 `json:"versions_ahead_seconds"`
	// Error is the reason why the repair can't go on.
	Error string `json:"error,omitempty"`
}

// timesReply is the answer for several partitions. Without Complete, the request has to be repeated.
type timesReply struct {
	Complete   bool        `json:"complete"`
	Message    string      `json:"message,omitempty"`
	Partitions []timeReply `json:"partitions"`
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
func (n *Node) repairTimes(w http.ResponseWriter, req *http.Request) {
	keep, err := keepsDeadlines(req)
	query := req.URL.Query()
	if query.Get("namespace") == "" {
		err = errors.New("namespace: want the name of a namespace")
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	ids, err := partitionsToRepair(n.opts.Meta.View(), query)
	if err != nil {
		refuse(w, http.StatusNotFound, err)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), timeRepairWait)
	defer cancel()
	answer, status := timesReply{Complete: true, Partitions: make([]timeReply, len(ids))}, http.StatusOK
	var group errgroup.Group
	group.SetLimit(rolesAtOnce)
	for i, id := range ids {
		group.Go(func() error {
			answer.Partitions[i] = n.repairTimeOf(ctx, id, keep)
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
	replyStatus(w, status, answer)
}

func partitionsToRepair(view *meta.View, query url.Values) ([]meta.PartitionID, error) {
	name, number := query.Get("namespace"), query.Get("partition")
	ids, err := partitionsNamed(view, name)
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
func (n *Node) repairTimeOf(ctx context.Context, id meta.PartitionID, keep bool) timeReply {
	if ctx.Err() != nil {
		return timeReply{Partition: id.String()}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roleWait/2)
	defer cancel()
	for {
		got, err := n.askToRepairTime(ctx, id, keep)
		if err == nil {
			return got
		}
		if wait.For(ctx, rolePause) != nil {
			return timeReply{Partition: id.String(), Error: err.Error()}
		}
	}
}

func (n *Node) askToRepairTime(ctx context.Context, id meta.PartitionID, keep bool) (got timeReply, err error) {
	view := n.opts.Meta.View()
	p := view.Partition(id)
	if p == nil {
		return got, errors.New("it was removed")
	}
	leader := view.Nodes[n.table.leaderOf(id.Namespace, id.Number, p)]
	if leader == nil {
		return got, errors.New("it has no leader")
	}
	if leader.EventFormat < event.SetBackFormat {
		why := fmt.Sprintf("its leader, node %d, has to be upgraded", leader.ID)
		return timeReply{Partition: id.String(), Error: why}, nil
	}
	query := url.Values{"keep_deadlines": {strconv.FormatBool(keep)}}
	err = askPeer(ctx, n.roles.nodes, http.MethodPost, leader, "/cluster/time/repair/"+id.String(), query, &got)
	return got, err
}

// repairTimeHere answers POST /cluster/time/repair/<namespace>-<n> for a partition that is led here. On
// any other node the status is 421. A refusal that another attempt wouldn't change is in the reply.
func (n *Node) repairTimeHere(w http.ResponseWriter, req *http.Request) {
	keep, err := keepsDeadlines(req)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		refuse(w, status, err)
		return
	}
	var done partition.TimeRepair
	if err = errClocksDiffer; !n.clock.Status().Disputed {
		done, err = r.RepairTime(req.Context(), keep, timeRepairTurn)
	}
	if done.SetBack > 0 {
		n.opts.Logger.Warn("a partition's time was set back", "partition", r.Name(), "by", done.SetBack.String())
	}
	got := timeReply{
		Partition: r.Name(), Complete: done.Complete, SetBack: done.SetBack.Seconds(), Moved: done.Moved,
		Returned: done.Returned, VersionsAhead: r.TimeStatus().VersionsAhead.Seconds(),
	}
	switch {
	case err == nil:
		reply(w, got)
	case errors.Is(err, partition.ErrOldFormat), errors.Is(err, errClocksDiffer):
		got.Error = err.Error()
		reply(w, got)
	case done != partition.TimeRepair{}: // report the progress; the next request finds the new leader
		reply(w, got)
	case errors.Is(err, partition.ErrNotLeader):
		refuse(w, http.StatusMisdirectedRequest, err)
	default:
		refuse(w, http.StatusServiceUnavailable, err)
	}
}
