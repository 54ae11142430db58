package feeds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// maxConsumerID bounds a consumer's name in bytes.
const maxConsumerID = 255

// Routes adds the route that registers consumers.
func (sv *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /cdc/consumer/{partition}", sv.setConsumer)
}

// setConsumer answers POST
// /cdc/consumer/<namespace>-<n>?id=<name>&position=<term-index>[@<history>] on the partition's
// leader. The log then keeps all events after the position for that consumer. Without a position
// the consumer is removed.
func (sv *Service) setConsumer(w http.ResponseWriter, req *http.Request) {
	r, status, err := sv.o.Table.ReplicaOf(req.PathValue("partition"))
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
	change := partition.ConsumerChange{ID: id, Position: position, Back: true}
	switch err := sv.changeConsumer(req.Context(), r, change); {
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

// changeConsumer makes a change on behalf of the request in ctx.
func (sv *Service) changeConsumer(ctx context.Context, r *partition.Replica, c partition.ConsumerChange) (err error) {
	if c.By, err = sv.o.Holder(ctx, replicas.PartitionID(r.Name()).Namespace, c.ID); err != nil {
		return err
	}
	return r.ChangeConsumer(ctx, c)
}

var (
	partitionOldest  = metric.Desc("partition_oldest_retained_index", "Index of the event before the oldest one left in the log", "partition")
	partitionAge     = metric.Desc("partition_oldest_retained_timestamp_seconds", "When about the oldest entry left in the log was written", "partition")
	consumerLimit    = metric.Desc("cdc_consumer_limit_bytes", "How much of the log consumers can hold back", "partition")
	consumerLimitAge = metric.Desc("cdc_consumer_limit_seconds", "How old what they hold back can grow", "partition")
	consumerEntries  = metric.Desc("cdc_consumer_lag_entries", "Entries that a registered consumer hasn't read", "partition", "consumer")
	consumerBytes    = metric.Desc("cdc_consumer_lag_bytes", "Bytes of these", "partition", "consumer")
	consumerLag      = metric.Desc("cdc_consumer_lag_seconds", "Age of the oldest of these", "partition", "consumer")
	consumerLeft     = metric.Desc("cdc_consumer_headroom_bytes",
		"Bytes that may be written to the partition before the consumer's position is lost", "partition", "consumer")
	consumerLeftDisk = metric.Desc("cdc_consumer_headroom_disk_bytes",
		"Bytes that may be written to the node's log before the consumer's position is lost", "partition", "consumer")
	consumerLeftTime = metric.Desc("cdc_consumer_headroom_seconds",
		"Time before the consumer's position is lost to wal_consumer_seconds", "partition", "consumer")
	consumerTimeLeft = metric.Desc("cdc_consumer_left_seconds",
		"Time before the consumer's position is lost if it reads nothing, at the present rate of writes",
		"partition", "consumer")
	consumerLost = metric.Desc("cdc_consumer_lost",
		"1 if events that the consumer hasn't read are gone from this replica's log", "partition", "consumer")
)

// collectConsumers exports the consumers of a partition that is led here. A follower's log may hold a
// little more or less for them.
func collectConsumers(r *partition.Replica, out metric.Scrape) {
	h, err := r.Holding()
	if err != nil {
		return
	}
	name := r.Name()
	out.Gauge(partitionOldest, float64(h.Oldest.Index), name)
	if !h.OldestTime.IsZero() {
		out.Gauge(partitionAge, float64(h.OldestTime.Unix()), name)
	}
	out.Gauge(consumerLimit, float64(h.LimitBytes), name)
	out.Gauge(consumerLimitAge, h.LimitAge.Seconds(), name)
	if !r.Leading() {
		return
	}
	for _, one := range h.Consumers {
		out.Gauge(consumerEntries, float64(one.LagEntries), name, one.ID)
		out.Gauge(consumerBytes, float64(one.LagBytes), name, one.ID)
		out.Gauge(consumerLag, one.Lag.Seconds(), name, one.ID)
		out.Gauge(consumerLeft, float64(one.HeadroomBytes), name, one.ID)
		out.Gauge(consumerLeftTime, one.Headroom.Seconds(), name, one.ID)
		out.Gauge(consumerTimeLeft, one.TimeLeft.Seconds(), name, one.ID)
		if one.HeadroomDisk >= 0 {
			out.Gauge(consumerLeftDisk, float64(one.HeadroomDisk), name, one.ID)
		}
		out.Gauge(consumerLost, metric.Bool(one.Lost), name, one.ID)
	}
}
