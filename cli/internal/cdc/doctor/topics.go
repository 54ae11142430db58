package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
)

// codeNotCompacted means that retention removes state records from a Kafka topic.
const codeNotCompacted changefeed.Code = "topic-not-compacted"

// uncompacted returns a note for each topic that a changefeed's partitions report as not compacted.
func uncompacted(s *feeds.Status) (all []Finding) {
	topics := map[string]bool{}
	for _, p := range s.Progress {
		if p.Uncompacted != "" {
			topics[p.Uncompacted] = true
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		all = append(all, Finding{
			Changefeed: s.Spec.ID, Stage: changefeed.StageSink, Code: codeNotCompacted, Note: true,
			Reason: fmt.Sprintf("topic %s has state records, but its cleanup.policy isn't compact: "+
				"a new reader lacks every key that hasn't changed within the topic's retention", topic),
			Action: fmt.Sprintf("set the topic's cleanup.policy=compact. If records have expired, pause the "+
				"changefeed, run zankv-cdc checkpoint set -c %s --partition all --snapshot, and resume it", s.Spec.ID),
		})
	}
	return all
}
