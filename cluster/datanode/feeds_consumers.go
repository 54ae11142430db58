package datanode

import (
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// maxConsumerID bounds a consumer's name in bytes.
const maxConsumerID = 255

// setConsumer answers POST
// /cdc/consumer/<namespace>-<n>?id=<name>&position=<term-index>[@<history>] on the partition's
// leader. The log then keeps all events after the position for that consumer. Without a position
// the consumer is removed.
func (n *Node) setConsumer(w http.ResponseWriter, req *http.Request) {
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	id, text := req.URL.Query().Get("id"), req.URL.Query().Get("position")
	var position event.Position
	if text != "" {
		var history event.History
		position, history, err = event.ParsePositionOf(text)
		if state, _ := r.State(); err == nil && history.Differs(state.History) {
			err = fmt.Errorf("position %s is of another history: the partition's is %s", text, state.History)
		}
	}
	if id == "" || len(id) > maxConsumerID || !utf8.ValidString(id) {
		err = fmt.Errorf("id %.40q: want 1 to %d bytes of UTF-8", id, maxConsumerID)
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	switch err := r.SetConsumer(req.Context(), id, position); {
	case errors.Is(err, partition.ErrNotLeader):
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
	case errors.Is(err, partition.ErrAhead):
		nodeapi.Refuse(w, http.StatusBadRequest, err)
	case errors.Is(err, partition.ErrConsumers):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		nodeapi.Reply(w, map[string]string{"partition": r.Name(), "id": id, "position": text})
	}
}

// consumers exports the consumers of a partition that is led here. A follower's log may hold a
// little more or less for them.
func (c collector) consumers(r *partition.Replica, gauge func(*prometheus.Desc, float64, ...string)) {
	h, err := r.Holding()
	if err != nil {
		return
	}
	name := r.Name()
	gauge(partitionOldest, float64(h.Oldest.Index), name)
	if !h.OldestTime.IsZero() {
		gauge(partitionAge, float64(h.OldestTime.Unix()), name)
	}
	gauge(consumerLimit, float64(h.LimitBytes), name)
	gauge(consumerLimitAge, h.LimitAge.Seconds(), name)
	if !r.Leading() {
		return
	}
	for _, one := range h.Consumers {
		gauge(consumerEntries, float64(one.LagEntries), name, one.ID)
		gauge(consumerBytes, float64(one.LagBytes), name, one.ID)
		gauge(consumerLag, one.Lag.Seconds(), name, one.ID)
		gauge(consumerLeft, float64(one.HeadroomBytes), name, one.ID)
		gauge(consumerLeftTime, one.Headroom.Seconds(), name, one.ID)
		if one.HeadroomDisk >= 0 {
			gauge(consumerLeftDisk, float64(one.HeadroomDisk), name, one.ID)
		}
		gauge(consumerLost, number(one.Lost), name, one.ID)
	}
}
