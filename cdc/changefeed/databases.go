package changefeed

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
)

// FromFirstWrite is a Spec.From: the position before a partition's first event. If the log has lost
// that event, an archive or a snapshot replaces it. "earliest" would skip it.
const FromFirstWrite = "0-0"

// ChildID returns the id of the child that carries a database for the changefeed parent.
func ChildID(parent string, number int) string { return database.Name(parent, number) }

// Child returns the definition that carries a database for s, which has AllDatabases. Created and
// Generation are zero.
func (s *Spec) Child(number int) Spec {
	c := *s
	c.ID, c.Namespace = ChildID(s.ID, number), database.Name(s.Namespace, number)
	c.SinkURI = childURI(s.SinkURI, number)
	c.AllDatabases, c.FromDatabases, c.Created, c.Generation = false, nil, 0, 0
	c.Parent, c.ParentCreated, c.ParentGeneration = s.ID, s.Created, s.Generation
	c.Missed = nil
	// After a takeover the topic may have keys of a database that never arrived here.
	if s.Takeover == nil && (!slices.Contains(s.FromDatabases, number) || NamesPartitions(s.From)) {
		c.From = FromFirstWrite
	}
	c.Runner = c.FittingRunner()
	return c
}

// ChildNumber returns the number of the database that a child carries, and 0 for other changefeeds.
func (s *Spec) ChildNumber() int {
	for number := 1; number < database.Count && s.Parent != ""; number++ {
		if ChildID(s.Parent, number) == s.ID {
			return number
		}
	}
	return 0
}

// NamesPartitions reports whether a From or To is a position or a list for partitions. It then
// means nothing in another database.
func NamesPartitions(place string) bool {
	_, _, err := event.ParsePositionOf(place)
	return err == nil || strings.Contains(place, "=")
}

// childURI returns the sink of a database. It differs only if the URI names a namespace of another
// cluster.
func childURI(uri string, number int) string {
	address, options, _ := strings.Cut(uri, "?")
	query, err := url.ParseQuery(options)
	if err != nil || !strings.HasPrefix(uri, "zankv://") || query.Get("namespace") == "" {
		return uri
	}
	query.Set("namespace", database.Name(query.Get("namespace"), number))
	return address + "?" + query.Encode()
}

// ValidateAllDatabases returns an error that names the remedy if the definition can't have
// AllDatabases.
func (s *Spec) ValidateAllDatabases() error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("changefeed %s: all databases: %s", s.ID, fmt.Sprintf(format, args...))
	}
	longest := ChildID(s.ID, database.Count-1)
	switch {
	case s.Runner == RunBySyncer:
		return fail("zankv-cdc sync defines a changefeed for each database by itself")
	case len(longest) > MaxID:
		return fail("the id is too long for a database's suffix: want at most %d characters",
			MaxID-len(longest)+len(s.ID))
	case NamesPartitions(s.To):
		return fail("the end %.40q is valid in one database only: want a time", s.To)
	}
	if kind, name := s.sharedDestination(); kind != "" {
		return fail("they can't share the %s %.80q: put {namespace} into its name, as in %.80s.{namespace}",
			kind, name, name)
	}
	return nil
}

// sharedDestination returns the kind and name of the destination if it takes one namespace only,
// and all databases would get the same one.
func (s *Spec) sharedDestination() (kind, name string) {
	scheme, rest, _ := strings.Cut(s.SinkURI, "://")
	sink := SinkKindOf(scheme)
	if sink.ManyNamespaces {
		return "", ""
	}
	address, _, _ := strings.Cut(rest, "?")
	_, name, _ = strings.Cut(address, "/")
	if plain, err := url.PathUnescape(name); err == nil {
		name = plain
	}
	// Kafka's default topic has {namespace}. The other sinks refuse an empty name.
	if name == "" || strings.Contains(name, "{namespace}") || strings.Contains(name, "{changefeed}") {
		return "", ""
	}
	return cmp.Or(sink.Destination, sink.Name), name
}

func (s *Spec) validateDatabases() error {
	if !s.AllDatabases {
		return nil
	}
	return s.ValidateAllDatabases()
}
