package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// tryWithin bounds the look at a new changefeed's sink.
const tryWithin = 2 * time.Second

// admitSink returns an *Error if a changefeed would lose or repeat changes in a sink that is new to it.
// problem says why the sink can't be used at the moment, or is "". The workers try it again and again,
// but the user looks now.
func (s *Server) admitSink(ctx context.Context, spec *changefeed.Spec) (problem string, err error) {
	all := []changefeed.Spec{*spec}
	if spec.AllDatabases {
		for _, number := range s.opts.Databases(spec.Namespace) {
			all = append(all, spec.Child(number))
		}
	}
	for i := range all {
		if err := s.refuseShared(&all[i]); err != nil {
			return "", err
		}
	}
	if s.opts.MayTry != nil && !s.opts.MayTry(ctx) {
		return "", nil
	}
	for i := 0; i < len(all) && err == nil; i++ {
		err = s.try(ctx, &all[i])
	}
	if err == nil {
		return "", nil
	}
	cause, _ := errors.AsType[*changefeed.Error](err)
	if problem = err.Error(); cause != nil && cause.Action != "" {
		problem = fmt.Sprintf("%v. %s", cause, cause.Action)
	}
	if cause != nil && cause.Code == changefeed.CodeSinkUnfit {
		return "", failure(Invalid, "changefeed %s: %s", spec.ID, problem)
	}
	return problem, nil
}

// withSink calls use with a definition's sink, unless this node doesn't know its kind.
func (s *Server) withSink(spec *changefeed.Spec, use func(sink changefeed.Sink, partitions uint32) error) error {
	scheme, _, _ := strings.Cut(spec.SinkURI, "://")
	if s.opts.Open[scheme] == nil {
		return nil
	}
	sink, err := s.opts.Open[scheme](spec)
	if err != nil {
		return err
	}
	defer sink.Close()
	partitions, _ := s.opts.Partitions(spec.Namespace)
	return use(sink, partitions)
}

func (s *Server) try(ctx context.Context, spec *changefeed.Spec) error {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	return s.withSink(spec, func(sink changefeed.Sink, partitions uint32) error {
		if remote, ok := sink.(changefeed.RemoteSink); ok {
			return remote.Check(ctx, s.opts.Source.Cluster(), spec.Namespace, partitions)
		}
		return nil
	})
}

// places returns the places that a changefeed needs for itself.
func (s *Server) places(spec *changefeed.Spec) map[string]bool {
	all := map[string]bool{}
	// A sink that can't be opened writes nowhere.
	_ = s.withSink(spec, func(sink changefeed.Sink, partitions uint32) error {
		if exclusive, ok := sink.(changefeed.ExclusiveSink); ok {
			for _, place := range exclusive.Places(s.opts.Source.Cluster(), spec.Namespace, partitions) {
				all[place] = true
			}
		}
		return nil
	})
	return all
}

// refuseShared returns an *Error if another changefeed of this cluster writes to the same place. The sinks
// notice that, too, but only once the place has a message, and after the command has ended.
func (s *Server) refuseShared(spec *changefeed.Spec) error {
	own := s.places(spec)
	if len(own) == 0 {
		return nil
	}
	for id, other := range s.opts.Registry.View().Feeds {
		if id == spec.ID {
			continue
		}
		for _, place := range slices.Sorted(maps.Keys(s.places(&other.Spec))) {
			if own[place] {
				return failure(Invalid, "changefeed %s: changefeed %s writes to %s, and two can't share it: "+
					"name another one, or put {changefeed} into the name", spec.ID, id, place)
			}
		}
	}
	return nil
}

// refuseFormat returns an *Error if an update changes the format of a topic's records of state.
func refuseFormat(old, next *changefeed.Spec) error {
	before, _, _ := strings.Cut(old.SinkURI, "?")
	after, _, _ := strings.Cut(next.SinkURI, "?")
	if next.Records != changefeed.States || !next.Keyed() || next.Format == old.Format || before != after {
		return nil
	}
	return failure(Invalid, "changefeed %s: another format gives state records other keys, so they wouldn't "+
		"replace those in the topic: also name a new topic with --sink-uri", old.ID)
}

func isWebhook(uri string) bool {
	return strings.HasPrefix(uri, "http://") || strings.HasPrefix(uri, "https://")
}

// bodyFormat returns the format that a webhook's URI names, or "".
func bodyFormat(uri string) string {
	_, options, _ := strings.Cut(uri, "?")
	query, _ := url.ParseQuery(options) // the sink reports errors
	return query.Get("zankv-format")
}

// withArrayBody makes a webhook send JSON arrays, unless its URI names a format. The libraries of Standard
// Webhooks parse the body as one JSON value. Definitions of earlier releases name no format and send
// lines, so the choice is written into the URI.
func withArrayBody(uri string) string {
	switch {
	case !isWebhook(uri) || bodyFormat(uri) != "":
		return uri
	case strings.Contains(uri, "?"):
		return uri + "&zankv-format=array"
	}
	return uri + "?zankv-format=array"
}
