package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// streamsWithin bounds the search for a stream among a new changefeed's keys.
const streamsWithin = time.Second

// warnOfStreams returns a warning if records of state would combine the changes of an existing stream.
func warnOfStreams(ctx context.Context, o *Options, spec *changefeed.Spec) []string {
	if spec.Records != changefeed.States {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, streamsWithin)
	defer cancel()
	prefixes := []string{""}
	for i, table := range spec.Filter.Tables {
		prefixes = append(prefixes[:i], table+":")
	}
	partitions, _ := o.Partitions(spec.Namespace)
	for n := uint32(0); n < partitions && ctx.Err() == nil; n++ {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return hasStream(ctx, o.Source, spec, n, prefix) }) {
			return []string{fmt.Sprintf("changefeed %s has streams among its keys. State records combine a stream's "+
				"changes, so an entry that is soon deleted may never arrive. To get every entry, use --records "+
				`changes: see "An outbox" in deployments/manual/consuming.md`, spec.ID)}
		}
	}
	return nil
}

// hasStream reports whether it finds a stream among a changefeed's keys with a prefix, before ctx ends.
func hasStream(ctx context.Context, s changefeed.Source, spec *changefeed.Spec, partition uint32, prefix string) bool {
	rows, err := changefeed.OpenPrefix(ctx, s, spec.Namespace, partition, prefix, changefeed.Want{MostBytes: 1})
	if err != nil {
		return false
	}
	defer rows.Close()
	for ev, _, err := rows.Next(ctx); err == nil; ev, _, err = rows.Next(ctx) {
		for i := range ev.Mutations {
			m, patterns := &ev.Mutations[i], spec.Filter.Keys
			selects := func(pattern string) bool { return glob.Selects([]byte(pattern), m.Key) }
			if m.Type == event.TypeStream && (len(patterns) == 0 || slices.ContainsFunc(patterns, selects)) {
				return true
			}
		}
	}
	return false
}
