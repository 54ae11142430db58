package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Limits of a definition's filter: the entries of each list, and the bytes of an entry.
const (
	maxFilterEntries = 256
	maxFilterEntry   = 10 << 10 // as long as a key
)

// validate returns an *Error if the definition can't run.
func (s *Server) validate(ctx context.Context, spec *changefeed.Spec) error {
	partitions, ok := s.opts.Partitions(spec.Namespace)
	if !ok {
		return failure(NotFound, "changefeed %s: there is no namespace %q in this cluster", spec.ID, spec.Namespace)
	}
	for _, err := range []error{
		spec.Validate(), validateFilter(&spec.Filter), validatePlaces("from", spec.From, partitions, validateFrom), validatePlaces("to", spec.To, partitions, validateTo),
	} {
		if err != nil {
			return failure(Invalid, "%v", err)
		}
	}
	if err := validatePlaces("takeover", spec.Start(), partitions, validateFrom); err != nil {
		return failure(Invalid, "%v", err)
	}
	if err := validateLayout(spec, partitions); err != nil {
		return err
	}
	if spec.Records == changefeed.States && s.opts.LocalDeletion != nil && s.opts.LocalDeletion(spec.Namespace) {
		return failure(Invalid, "changefeed %s: namespace %s has expiration_policy local_deletion, so records of state "+
			"would never tell that an expired key is gone: use --records changes, and drop keys by their expire_at",
			spec.ID, spec.Namespace)
	}
	if err := s.validateSink(ctx, spec); err != nil {
		return err
	}
	return s.validateFamily(ctx, spec)
}

func (s *Server) validateSink(ctx context.Context, spec *changefeed.Spec) error {
	scheme, _, _ := strings.Cut(spec.SinkURI, "://")
	check := s.opts.Sinks[scheme]
	if check == nil {
		return failure(Invalid, "changefeed %s: sink %q: no sink is called %.20s; there are %s", spec.ID, changefeed.ShownURI(spec.SinkURI), scheme,
			strings.Join(slices.Sorted(maps.Keys(s.opts.Sinks)), ", "))
	}
	if spec.Generation == 0 && strings.Contains(spec.SinkURI, changefeed.Hidden) {
		return failure(Invalid, "changefeed %s: the sink's URI has %q, the placeholder for a secret: give the "+
			"whole URI",
			spec.ID, changefeed.Hidden)
	}
	err := check(ctx, spec)
	if cause, ok := errors.AsType[*changefeed.Error](err); ok && cause.Action != "" {
		return failure(Invalid, "changefeed %s: %v: %s", spec.ID, err, cause.Action)
	}
	if err != nil {
		return failure(Invalid, "changefeed %s: %v", spec.ID, err)
	}
	return nil
}

func validateFilter(f *changefeed.Filter) error {
	for name, list := range map[string][]string{"tables": f.Tables, "keys": f.Keys, "ops": f.Ops, "origins": f.Origins} {
		if len(list) > maxFilterEntries {
			return fmt.Errorf("filter: %d %s: want at most %d", len(list), name, maxFilterEntries)
		}
		for _, entry := range list {
			if entry == "" || len(entry) > maxFilterEntry {
				return fmt.Errorf("filter: one of the %s has %d bytes: want 1 to %d", name, len(entry), maxFilterEntry)
			}
		}
	}
	for _, table := range f.Tables {
		if strings.Contains(table, ":") {
			return fmt.Errorf("filter: table %.40q: want the part of the keys before the first colon", table)
		}
	}
	return nil
}

func validateFrom(place string) error {
	if place == changefeed.FromSnapshot {
		return nil
	}
	_, err := feed.ParseFrom(place)
	return err
}

func validateTo(place string) error {
	if place == "" {
		return nil
	}
	if _, _, err := event.ParsePositionOf(place); err == nil {
		return nil
	}
	if _, err := time.Parse(time.RFC3339Nano, place); err == nil {
		return nil
	}
	return fmt.Errorf("invalid end %q: want a position as 2-1041, or a time as 2026-11-21T10:00:00Z", place)
}

// validatePlaces checks a list of places, or a single place for all partitions.
func validatePlaces(what, text string, partitions uint32, check func(string) error) error {
	places, err := parsePlaces(text, partitions)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	for _, place := range places {
		if err := check(place); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	return nil
}

// everywhere is the key under which parsePlaces returns a place for all partitions.
const everywhere = ^uint32(0)

// parsePlaces reads one place, or a list such as "0=2-1041,1=2-99" that names each partition at
// most once.
func parsePlaces(text string, partitions uint32) (map[uint32]string, error) {
	if !perpartition.IsList(text) {
		return map[uint32]string{everywhere: text}, nil
	}
	places, err := perpartition.Parse(text)
	for n := range places {
		if n >= partitions {
			return nil, fmt.Errorf("partition %d: the namespace has %d, from 0", n, partitions)
		}
	}
	return places, err
}
