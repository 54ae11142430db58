package changefeed

import (
	"fmt"
	"net/url"
	"strings"
)

// Records says what the sink gets for a change. The names are also used on the command line.
type Records string

const (
	// Changes is a record for each change: what was written, not the rest of the key. An empty
	// Records means the same.
	Changes Records = "changes"
	// States is a record with the whole value of the key, as it is after the change. Changes that
	// follow each other closely may share one.
	States Records = "state"
)

// FromSnapshot is a Spec.From: the state comes first, and then the changes after it.
const FromSnapshot = "snapshot"

// FittingRecords returns the records for a new definition that names none. Readers of Debezium's
// envelope in Kafka expect whole rows. In a compacted topic the last record of a key has to tell its
// whole value.
func (s *Spec) FittingRecords() Records {
	_, options, _ := strings.Cut(s.SinkURI, "?")
	query, err := url.ParseQuery(options)
	compacted := err == nil && strings.Contains(query.Get("topic-config.cleanup.policy"), "compact")
	whole := s.needStates() != "" || s.Keyed() && (s.Format == Debezium || compacted && s.Filter.Collections())
	if whole && s.statesMisfit() == "" {
		return States
	}
	return Changes
}

// Keyed reports whether the sink's readers keep the last record of each key, and know no other kind
// of record. That is Kafka. In the other sinks, records of States are lines among which some are
// about the stream itself.
func (s *Spec) Keyed() bool { return s.scheme() == "kafka" }

func (s *Spec) scheme() string {
	scheme, _, _ := strings.Cut(s.SinkURI, "://")
	return scheme
}

// carriesLog reports whether the sink is an archive or another cluster.
func (s *Spec) carriesLog() bool { return s.IsArchive() || s.IsLink() }

// validateRecords checks Records and what goes with it.
func (s *Spec) validateRecords() error {
	switch s.Records {
	case "", Changes:
		option, misfit := s.needStates(), s.statesMisfit()
		if option == "" {
			return nil
		}
		if misfit != "" {
			option += ", and they " + misfit
		}
		return fmt.Errorf("changefeed %s: only records of %s can have %s", s.ID, States, option)
	case States:
		if misfit := s.statesMisfit(); misfit != "" {
			return fmt.Errorf("changefeed %s: records of %s %s", s.ID, States, misfit)
		}
		return nil
	}
	return fmt.Errorf("changefeed %s: records %.40q: want %s or %s", s.ID, s.Records, Changes, States)
}

// statesMisfit returns why the definition can't have records of States, or "".
func (s *Spec) statesMisfit() string {
	switch {
	case s.carriesLog():
		return "can't go to " + s.scheme() + "://, which carries the log itself: " +
			"want Kafka, Redis streams, NATS, a webhook, or s3:// with format=parquet"
	case !s.Keyed() && s.Schemas:
		return "have schemas in kafka:// only"
	case !s.Keyed() && s.Partitioner != "":
		return "have a partitioner in kafka:// only"
	case s.To != "":
		return "have no end: the state there may be newer than the changes"
	case len(s.Filter.Ops) > 0:
		return "can't be chosen by op: each has all that its key holds"
	case len(s.Filter.Origins) > 0:
		return "can't be chosen by origin: each has all that its key holds"
	}
	return ""
}
