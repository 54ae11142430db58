package changefeed

import (
	"net/url"
	"strconv"
	"strings"
)

// The two ends of a link through Kafka are changefeeds with these schemes. `zankv-cdc sync` defines
// and runs them: see package replay/viakafka.
const (
	// ToKafka writes the log of a namespace to a topic.
	ToKafka = "sync-to-kafka"
	// FromKafka is defined in a target cluster. It reads the topic that its URI names, and writes
	// into its own namespace. Its partitions and positions are those of the source cluster.
	FromKafka = "sync-from-kafka"
	// SourcePartitions is the option of a FromKafka URI that has the number of the source's
	// partitions.
	SourcePartitions = "source-partitions"
)

// Inbound reports whether the changefeed brings another cluster's changes. It reads and holds no
// log of its own cluster.
func (s *Spec) Inbound() bool { return s.scheme() == FromKafka }

// Partitions returns the number of the changefeed's partitions, given that of its namespace.
func (s *Spec) Partitions(ofNamespace uint32) uint32 {
	if !s.Inbound() || ofNamespace == 0 {
		return ofNamespace
	}
	_, options, _ := strings.Cut(s.SinkURI, "?")
	query, _ := url.ParseQuery(options)
	n, err := strconv.ParseUint(query.Get(SourcePartitions), 10, 16)
	if err != nil {
		return ofNamespace
	}
	return uint32(n)
}

// IsLink reports whether the changefeed replicates between clusters.
func (s *Spec) IsLink() bool { return SinkKindOf(s.scheme()).Link }

// Hold returns the reason why the source's nodes hold a partition of a link, or nil if they don't.
func (f *Feed) Hold(partition uint32) *Trouble {
	p := f.Progress[partition]
	if p.State != Failed || p.Generation < f.Spec.Generation || p.Trouble == nil || p.Trouble.Code != CodeLinkHeld {
		return nil
	}
	return p.Trouble
}
