package feeds

import (
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/term"
)

// Rates are the rates of one partition between two reads of its progress.
type Rates struct {
	Partition uint32         `json:"partition"`
	Position  event.Position `json:"position"`
	// Seconds is the time between the last saves before each read. It is 0 if nothing was saved in
	// between, or if the owner changed. Then Events and Bytes are the worker's own last rates, or 0
	// if it hasn't saved them lately.
	Seconds   float64 `json:"seconds"`
	Events    float64 `json:"events_per_second"`
	Mutations float64 `json:"mutations_per_second"`
	Filtered  float64 `json:"filtered_per_second"`
	Messages  float64 `json:"messages_per_second"`
	Bytes     float64 `json:"bytes_per_second"`
	// Retries and Snapshots are counted between the two reads.
	Retries    uint64  `json:"retries"`
	Snapshots  uint64  `json:"snapshots"`
	LagEntries uint64  `json:"lag_entries"`
	LagBytes   uint64  `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	ETASeconds float64 `json:"eta_seconds"`
	Buffered   int64   `json:"buffered_bytes"`
}

// RatesOf computes the rates from two reads of a changefeed. now is the time of the later one.
func RatesOf(before, after *Status, now time.Time) []Rates {
	var all []Rates
	for n := range standing.Count(after) {
		was, known := before.Progress[n]
		is, begun := after.Progress[n]
		if !begun {
			continue
		}
		f, g := &is.Figures, &was.Figures
		r := Rates{
			Partition: n, Position: is.Position, Events: f.EventsPerSecond, Bytes: f.BytesPerSecond, LagEntries: f.LagEntries, LagBytes: f.LagBytes,
			LagSeconds: f.LagSeconds, ETASeconds: f.ETASeconds, Buffered: f.Buffered,
		}
		if standing.Rests(&is, now) {
			r.Events, r.Bytes = 0, 0
		}
		if span := time.Duration(is.Updated - was.Updated).Seconds(); known && is.Epoch == was.Epoch && span > 0 {
			per := func(now, then uint64) float64 { return float64(now-min(then, now)) / span }
			r.Seconds, r.Events, r.Mutations, r.Filtered = span, per(f.Events, g.Events), per(f.Mutations, g.Mutations), per(f.Filtered, g.Filtered)
			r.Messages, r.Bytes = per(f.Messages, g.Messages), per(f.Bytes, g.Bytes)
			r.Retries, r.Snapshots = f.Retries-min(g.Retries, f.Retries), f.Snapshots-min(g.Snapshots, f.Snapshots)
		}
		all = append(all, r)
	}
	return all
}

// Statistics writes a table of a changefeed's rates, and their sum.
func Statistics(w io.Writer, s *Status, all []Rates, now time.Time) error {
	fmt.Fprintf(w, "%s  changefeed %s, %s\n", term.Time(now.UnixNano()), term.Plain(s.Spec.ID), standing.State(s, standing.Of(s, now)))
	t := term.NewTable(">PARTITION", ">POSITION", ">EVENTS/S", ">MUTATIONS/S", ">FILTERED/S", ">MESSAGES/S", ">BYTES/S", ">ENTRIES", ">LAG", ">ETA", ">BUFFERED", ">RETRIES")
	var sum Rates
	for i := range all {
		r := &all[i]
		t.Row(r.cells(fmt.Sprint(r.Partition), position(r.Position))...)
		sum.add(r)
	}
	if len(all) > 1 {
		t.Row(sum.cells("all", "")...)
	}
	_, err := t.WriteTo(w)
	return err
}

func (r *Rates) cells(name, position string) []string {
	return []string{
		name, position, term.Rate(r.Events), term.Rate(r.Mutations), term.Rate(r.Filtered), term.Rate(r.Messages), bytesize.Text(r.Bytes),
		fmt.Sprint(r.LagEntries), term.Seconds(r.LagSeconds), term.Seconds(r.ETASeconds), bytesize.Text(r.Buffered), fmt.Sprint(r.Retries),
	}
}

// add adds o's figures. For LagSeconds and ETASeconds it keeps the worst.
func (r *Rates) add(o *Rates) {
	r.Events, r.Mutations, r.Filtered = r.Events+o.Events, r.Mutations+o.Mutations, r.Filtered+o.Filtered
	r.Messages, r.Bytes, r.Retries, r.Buffered = r.Messages+o.Messages, r.Bytes+o.Bytes, r.Retries+o.Retries, r.Buffered+o.Buffered
	r.LagEntries, r.LagBytes, r.LagSeconds = r.LagEntries+o.LagEntries, r.LagBytes+o.LagBytes, max(r.LagSeconds, o.LagSeconds)
	if r.ETASeconds >= 0 && o.ETASeconds >= 0 {
		r.ETASeconds = max(r.ETASeconds, o.ETASeconds)
	} else {
		r.ETASeconds = -1
	}
}
