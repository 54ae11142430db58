package changefeed

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Takeover says that a changefeed continues the stream that a changefeed with the same id wrote in another
// cluster. cdc/kafka/DESIGN.md explains how the earlier writer is fenced.
type Takeover struct {
	// Founder is the cluster whose changefeed began the stream.
	Founder string `json:"founder"`
	// Turn orders the writers of the stream. It is 0 for the founder, and later a time in ms since 1970.
	Turn uint64 `json:"turn"`
	// After has, by namespace, the positions up to which the stream already has this cluster's changes. They
	// are a list as in Spec.From. Other namespaces begin with a snapshot, unless ContinuesFromLog.
	After map[string]string `json:"after,omitempty"`
	// Opened has the positions at which this cluster was opened to clients, in the same form. It is empty unless a
	// link has brought the earlier writer's changes into this cluster's log.
	Opened map[string]string `json:"opened,omitempty"`
}

// Founder returns the cluster that began the changefeed's stream. own is the changefeed's cluster.
func (s *Spec) Founder(own string) string {
	if s.Takeover == nil {
		return own
	}
	return s.Takeover.Founder
}

// Turn returns Takeover.Turn, or 0 for the founder.
func (s *Spec) Turn() uint64 {
	if s.Takeover == nil {
		return 0
	}
	return s.Takeover.Turn
}

// Start returns where the partitions begin, in the syntax of From.
func (s *Spec) Start() string {
	if s.Seamless() {
		return s.Takeover.After[s.Namespace]
	}
	return s.From
}

// Seamless reports whether the changefeed takes a stream over without a snapshot.
func (s *Spec) Seamless() bool { return s.Takeover != nil && s.Takeover.After[s.Namespace] != "" }

// ContinuesFromLog reports whether a takeover looks in the log for the changes that the stream lacks. It writes a
// snapshot only if they aren't there.
func (s *Spec) ContinuesFromLog() bool { return s.OnGap != GapSnapshot && !s.SnapshotEndsGap() }

// Immovable returns why another cluster can't take the changefeed's stream over, and what to do. It
// returns "" if one can.
func (s *Spec) Immovable() string {
	switch {
	case s.carriesLog():
		return "an archive or a link belongs to one cluster's log: run backup --archive or sync in each cluster"
	case !s.Keyed():
		return "only Kafka can fence another cluster's writer: create it with another destination and --from snapshot"
	case s.To != "":
		return "it ends at a position in one cluster's log: create it with another topic"
	case len(s.Filter.Origins) > 0:
		return "its filter by origin means other changes in another cluster: create it with another topic"
	}
	return ""
}

// HashesValues reports whether a mask needs MaskKey.
func (s *Spec) HashesValues() bool {
	return slices.ContainsFunc(s.Masks, func(m Mask) bool { return !m.Drop && m.Text == "" })
}

// PinTopic puts the founder in place of {cluster} in a Kafka topic's name. So all writers of the stream, and
// its readers, mean the same topic.
func (s *Spec) PinTopic() {
	if s.Takeover == nil || !s.Keyed() {
		return
	}
	address, options, hasOptions := strings.Cut(strings.TrimPrefix(s.SinkURI, "kafka://"), "?")
	brokers, topic, _ := strings.Cut(address, "/")
	if plain, err := url.PathUnescape(topic); err == nil {
		topic = plain
	}
	if topic == "" {
		topic = DefaultTopic
	}
	s.SinkURI = "kafka://" + brokers + "/" + strings.ReplaceAll(topic, "{cluster}", s.Takeover.Founder)
	if hasOptions {
		s.SinkURI += "?" + options
	}
}

// DefaultTopic is the name of a Kafka topic if the URI has none.
const DefaultTopic = "{cluster}.{namespace}"

// maxClusterID is the length of the longest id of a cluster.
const maxClusterID = 255

func (s *Spec) validateTakeover() error {
	t := s.Takeover
	switch why := s.Immovable(); {
	case t == nil && !s.Handover:
		return nil
	case why != "":
		return fmt.Errorf("changefeed %s can't move between clusters: %s", s.ID, why)
	case t == nil:
		return nil
	case t.Founder == "" || len(t.Founder) > maxClusterID || strings.ContainsAny(t.Founder, "/?@{} "):
		return fmt.Errorf("changefeed %s: takeover from %.40q: want the id of a cluster", s.ID, t.Founder)
	case len(t.After) > 0 && !s.Handover:
		return fmt.Errorf("changefeed %s took its stream over without a snapshot, and keeps --handover", s.ID)
	case s.From != FromSnapshot:
		return fmt.Errorf("changefeed %s: a takeover begins where the topic ends: leave --from out", s.ID)
	}
	return nil
}
