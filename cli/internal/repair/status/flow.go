package status

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/replay/viakafka"
)

// Flow has the figures of a running link, as its workers last saved them.
type Flow struct {
	// RoundTripSeconds is 0 if it isn't known. Through Kafka, it and BytesPerSecond end at the broker.
	RoundTripSeconds float64 `json:"round_trip_seconds"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	EventsPerSecond  float64 `json:"events_per_second"`
	// Trouble says what holds the link back.
	Trouble *changefeed.Trouble `json:"trouble,omitempty"`
}

// flowOf returns the figures of the changefeed that carries a way out of its source, or nil if none runs.
func flowOf(ctx context.Context, from, to known, way *Way) *Flow {
	for i := range from.feeds {
		f := &from.feeds[i]
		if f.Spec.Namespace != way.Namespace || !links.Owned(f) {
			continue
		}
		link, viaKafka := viakafka.LinkOf(&f.Spec)
		if viaKafka && !link.Inbound && link.Topic == way.Topic ||
			way.Topic == "" && links.Leads(ctx, &f.Spec, to.top) {
			parts := standing.Of(f, time.Now())
			total := standing.Total(parts)
			return &Flow{total.RoundTripSeconds, total.BytesPerSecond, total.EventsPerSecond, standing.Worst(parts)}
		}
	}
	return nil
}
