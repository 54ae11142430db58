package changefeed

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Large says what becomes of a change, or of a key's value, that is larger than the sink's
// messages. The names are also used on the command line. An empty Large means Split for records of
// Changes, and SkipValue for those of States.
type Large string

const (
	// Split cuts the line of a change into several messages.
	Split Large = "split"
	// SkipValue sends the message without the value, and says so.
	SkipValue Large = "skip-value"
	// Reference is SkipValue, and names the command that reads the key.
	Reference Large = "reference"
	// Fail stops the changefeed.
	Fail Large = "fail"
)

// Partitioner says which partition of a topic a record goes into. An empty one means the partition
// with the number of the namespace's partition.
type Partitioner string

// Murmur2 is the choice of Kafka's Java clients: by a hash of the record's key.
const Murmur2 Partitioner = "murmur2"

// Mask hides a part of what keys hold.
type Mask struct {
	// Path is the pattern of a key, a colon and the pattern of a field, both in the syntax of KEYS.
	// A key that matches the whole Path is hidden, too.
	Path string `json:"path"`
	// Field is the end of Path that is the field's pattern, if that has a colon. Otherwise it is empty.
	Field string `json:"field,omitempty"`
	// Drop leaves out the field, or the key. Otherwise Text replaces the value, or if that is
	// empty, a hash of the value with MaskKey.
	Drop bool   `json:"drop,omitempty"`
	Text string `json:"text,omitempty"`
}

// ByTable reports whether each table has a topic of its own.
func (s *Spec) ByTable() bool {
	address, _, _ := strings.Cut(s.SinkURI, "?")
	plain, err := url.PathUnescape(address)
	return err == nil && strings.HasPrefix(plain, "kafka://") && strings.Contains(plain, "{table}")
}

// HeartbeatsApart reports whether heartbeats have a topic of their own.
func (s *Spec) HeartbeatsApart() bool { return s.kafkaOptions().Has("heartbeat-topic") }

// kafkaOptions returns the options in the URI of a Kafka sink, and nil for other sinks.
func (s *Spec) kafkaOptions() url.Values {
	if !strings.HasPrefix(s.SinkURI, "kafka://") {
		return nil
	}
	_, options, _ := strings.Cut(s.SinkURI, "?")
	query, _ := url.ParseQuery(options) // the sink refuses a broken one
	return query
}

// runByNodesWith begins the Runner of a definition with options that earlier releases don't know.
// They leave such a changefeed alone.
const runByNodesWith = "nodes:"

// FittingRunner returns the Runner that the definition's options need, for one that data nodes run.
// It names the options. If a node of an earlier release changes the definition, it drops them, and
// then Runner no longer fits. Nobody runs such a changefeed, because it might tell what it should
// hide.
func (s *Spec) FittingRunner() string {
	if s.Runner == RunBySyncer {
		return s.Runner
	}
	var options []string
	for _, o := range []struct {
		name string
		set  bool
	}{
		{"large", s.Large != ""}, {"masks", len(s.Masks) > 0}, {"old-value", s.OldValue}, {"partitioner", s.Partitioner != ""},
		{"all-databases", s.AllDatabases}, {"parent", s.Parent != ""},
		{"oauth", strings.EqualFold(s.kafkaOptions().Get("sasl"), "oauthbearer")},
		{"plain-keys", s.PlainKeys}, {"tables", s.ByTable()}, {"heartbeats", s.HeartbeatsApart()},
		{"state-lines", s.Records == States && !s.Keyed()}, {"takeover", s.Takeover != nil}, {"on-gap", s.OnGap == GapFail},
		{"layout", s.OnGrowth == KeepPartitions || len(s.Layout) > 0},
		{"mask-fields", slices.ContainsFunc(s.Masks, func(m Mask) bool { return m.Field != "" })},
	} {
		if o.set {
			options = append(options, o.name)
		}
	}
	switch {
	case len(options) > 0:
		return runByNodesWith + strings.Join(options, "+")
	case s.Records == States:
		return RunByStateNodes
	}
	return RunByNodes
}

// RunByDataNodes reports whether data nodes run the changefeed, of this release or of another one.
func (s *Spec) RunByDataNodes() bool {
	return s.Runner == RunByNodes || strings.HasPrefix(s.Runner, runByNodesWith)
}

func (s *Spec) validateRunner() error {
	switch s.Runner {
	case RunByNodes, RunBySyncer, s.FittingRunner():
		return nil
	}
	if s.RunByDataNodes() {
		return fmt.Errorf("changefeed %s: its options (%s) got lost, because an earlier release doesn't know them: remove it, and create it again when all nodes run the new release",
			s.ID, strings.TrimPrefix(s.Runner, runByNodesWith))
	}
	return fmt.Errorf("changefeed %s: runner %q: want nothing for the data nodes, or %s", s.ID, s.Runner, RunBySyncer)
}

// needStates returns the option that only records of States can have, or "".
func (s *Spec) needStates() string {
	switch {
	case s.Schemas:
		return "schemas"
	case len(s.Masks) > 0:
		return "masks"
	case s.OldValue:
		return "old values"
	case s.Partitioner != "":
		return "a partitioner"
	case s.ByTable():
		return "a topic for each table"
	case s.HeartbeatsApart():
		return "a topic for heartbeats"
	}
	return ""
}

func (s *Spec) validateOptions() error {
	if s.Partitioner != "" && s.Partitioner != Murmur2 {
		return fmt.Errorf("changefeed %s: partitioner %.40q: want %s", s.ID, s.Partitioner, Murmur2)
	}
	if s.OldValue && s.Schemas && s.Format != Debezium {
		return fmt.Errorf("changefeed %s: only the format %s has a schema for old values", s.ID, Debezium)
	}
	if s.PlainKeys && s.Records != States && (s.Format != JSON || strings.HasPrefix(s.SinkURI, "zankv://")) {
		return fmt.Errorf("changefeed %s: plain keys are for lines of %s; records of %s always have them", s.ID, JSON, States)
	}
	for _, m := range s.Masks {
		if pattern, field, ok := m.Cut(); !ok || pattern == "" || field == "" {
			return fmt.Errorf("changefeed %s: mask %.80q: want PATTERN:FIELD, as user:*:email", s.ID, m.Path)
		}
	}
	return s.validateLarge()
}

func (s *Spec) validateLarge() error {
	fail := func(why string) error {
		return fmt.Errorf("changefeed %s: large values: %s %s", s.ID, s.Large, why)
	}
	scheme, states := s.scheme(), s.Records == States
	switch s.Large {
	case "":
		return nil
	case Split, SkipValue, Reference, Fail:
	default:
		return fmt.Errorf("changefeed %s: large values: %.40q: want %s, %s, %s or %s", s.ID, s.Large, Split, SkipValue, Fail, Reference)
	}
	switch {
	case s.carriesLog(), scheme == "s3" && !states:
		return fail("makes no sense: a sink of " + scheme + ":// takes values of any size")
	case states && s.Large == Split:
		return fail("is for records of changes only: the whole value of a key is in one record or in none")
	case !states && s.Large != Split && s.Format == Debezium:
		return fail(fmt.Sprintf("needs records of %s in the format %s", States, Debezium))
	case s.Schemas && s.Large == Reference:
		return fail("doesn't fit into the schemas of records: want " + string(SkipValue))
	}
	return nil
}

// ParseMask reads PATTERN:FIELD, which =TEXT may follow unless the mask drops. After a backslash, a colon or an
// equals sign is a part of a pattern.
func ParseMask(text string, drop bool) Mask {
	m, colon := Mask{Path: text, Drop: drop}, -1
	for i := 0; i < len(m.Path); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == ':':
			colon = i
		case c == '=' && !drop:
			m.Path, m.Text = text[:i], text[i+1:]
		}
	}
	if field := m.Path[colon+1:]; colon >= 0 && strings.Contains(field, ":") {
		m.Field = field
	}
	return m
}

// Cut returns the two patterns in Path.
func (m *Mask) Cut() (key, field string, ok bool) {
	if m.Field != "" {
		key, ok = strings.CutSuffix(m.Path, ":"+m.Field)
		return key, m.Field, ok
	}
	i := strings.LastIndexByte(m.Path, ':')
	if i < 0 {
		return "", "", false
	}
	return m.Path[:i], m.Path[i+1:], true
}

// FittingLarge returns Large, or its default.
func (s *Spec) FittingLarge() Large {
	if s.Records == States {
		return cmp.Or(s.Large, SkipValue)
	}
	return cmp.Or(s.Large, Split)
}
