// Package libraries reads and writes the libraries of functions in a running cluster. Definitions of
// secondary indexes travel as libraries with the names of library.ForIndex.
//
// Every partition has all libraries, each with a version (cdc/event/library). A client's command gives
// each partition another time. So a cluster's version of a library is the latest in any of its
// partitions.
package libraries

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// atOnce is how many partitions are written to at the same time, and readAtOnce how many are asked for versions.
const atOnce, readAtOnce = 32, 1024

var large = grpc.MaxCallRecvMsgSize(limits.Message)

// Namespace is a namespace of a running cluster. Its methods may be called from any goroutine.
type Namespace struct {
	Name       string
	Partitions uint32
	// AtLeader calls do with a connection to a partition's leader. It may repeat the call.
	AtLeader func(ctx context.Context, partition uint32, do func(context.Context, *grpc.ClientConn) error) error
	// OnlyFunctions leaves the definitions of indexes out of all answers.
	OnlyFunctions bool

	copied *Partition // answers in place of a cluster
}

// Copied returns a namespace that has these libraries, by name. It can only be read.
func Copied(name string, all map[string]library.Library) *Namespace {
	p := &Partition{Versions: library.Set{}, Codes: map[string][]byte{}}
	for name, l := range all {
		p.Versions[name], p.Codes[name] = l.Version(), l.Code
	}
	return &Namespace{Name: name, Partitions: 1, copied: p}
}

// Partition is the state of a partition's libraries.
type Partition struct {
	Versions library.Set
	Codes    map[string][]byte // those that were requested
	// Older says that the leader runs an earlier release. Then the versions have no times, deleted
	// libraries aren't known, and there are no changes.
	Older bool
	// IndexFormat says which definitions of indexes the partition accepts.
	IndexFormat IndexFormat
	// Changes are the changes after the requested time, in order. The partition's list has all changes
	// after Forgotten, up to Until.
	Changes          []library.Change
	Forgotten, Until int64

	maxEventBytes int
}

// Read returns the versions in a partition, with the codes of the named libraries.
func (n *Namespace) Read(ctx context.Context, partition uint32, names ...string) (*Partition, error) {
	return n.read(ctx, &replaypb.ReadLibrariesRequest{Partition: partition, Codes: names})
}

// Changes returns the versions in the first partition, with its changes after a time.
func (n *Namespace) Changes(ctx context.Context, after int64) (*Partition, error) {
	return n.read(ctx, &replaypb.ReadLibrariesRequest{ChangesAfter: &after})
}

func (n *Namespace) read(ctx context.Context, req *replaypb.ReadLibrariesRequest) (p *Partition, err error) {
	if n.copied != nil {
		return new(*n.copied), nil
	}
	req.Namespace, req.Indexes = n.Name, !n.OnlyFunctions
	err = n.AtLeader(ctx, req.Partition, func(ctx context.Context, conn *grpc.ClientConn) error {
		resp, err := replaypb.NewLibrariesClient(conn).Read(ctx, req, large)
		switch {
		case status.Code(err) != codes.Unimplemented:
			p = partitionOf(resp)
		case req.ChangesAfter != nil:
			p, err = &Partition{Older: true}, nil
		default:
			p, err = n.readOlder(ctx, conn, req.Partition)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the libraries of %s-%d: %w", n.Name, req.Partition, err)
	}
	return p, nil
}

func partitionOf(resp *replaypb.ReadLibrariesResponse) *Partition {
	p := &Partition{
		Versions: library.Set{}, Codes: map[string][]byte{}, Forgotten: resp.GetForgotten(), Until: resp.GetUntil(),
		maxEventBytes: int(min(resp.GetMaxEventBytes(), limits.MaxEvent)), IndexFormat: indexFormatOf(resp),
	}
	for _, l := range resp.GetVersions() {
		v := library.Version{Time: l.GetTime()}
		copy(v.Digest[:], l.GetDigest())
		p.Versions[l.GetName()] = v
	}
	for _, l := range resp.GetCodes() {
		p.Codes[l.GetName()] = l.GetCode()
	}
	for _, l := range resp.GetChanges() {
		changed := library.Library{Name: l.GetName(), Time: l.GetTime(), Code: l.GetCode()}
		p.Changes = append(p.Changes, library.Change{Library: changed, After: l.GetAfter()})
	}
	return p
}

// readOlder takes the libraries from the first message of a snapshot, as a backup does.
func (n *Namespace) readOlder(ctx context.Context, conn *grpc.ClientConn, partition uint32) (*Partition, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req := &feedpb.SnapshotRequest{Namespace: n.Name, Partition: partition, BeforeKey: []byte{0}, Libraries: true}
	stream, err := feedpb.NewFeedClient(conn).Snapshot(ctx, req, large)
	if err != nil {
		return nil, err
	}
	first, err := stream.Recv()
	if err != nil && status.Code(err) != codes.Unimplemented { // a node without snapshots has no libraries
		return nil, err
	}
	all := first.GetBase().GetLibraries()
	p := &Partition{Versions: library.SetOf(all), Codes: map[string][]byte{}, Older: true}
	for _, code := range all {
		p.Codes[library.NameOf(code)] = code
	}
	return p, nil
}

// State is the state of a namespace's libraries.
type State struct {
	Partitions []library.Set // by number
	// Latest has the latest version of each library in any partition.
	Latest library.Set
	// Older says that a leader runs an earlier release.
	Older bool
	// IndexFormat says which definitions of indexes all partitions accept.
	IndexFormat IndexFormat

	of            *Namespace
	maxEventBytes int
}

// ReadAll returns the versions in all partitions.
func (n *Namespace) ReadAll(ctx context.Context) (*State, error) {
	all := make([]*Partition, n.Partitions)
	err := n.each(ctx, readAtOnce, func(ctx context.Context, number uint32) (err error) {
		all[number], err = n.Read(ctx, number)
		if err == nil {
			all[number].Codes = nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s := &State{of: n, maxEventBytes: limits.MaxEvent, IndexFormat: math.MaxUint32}
	for _, p := range all {
		s.Partitions, s.Older = append(s.Partitions, p.Versions), s.Older || p.Older
		s.maxEventBytes, s.IndexFormat = min(s.maxEventBytes, p.maxEventBytes), min(s.IndexFormat, p.IndexFormat)
	}
	s.Latest = library.Join(s.Partitions...)
	return s, nil
}

func (n *Namespace) each(ctx context.Context, limit int, do func(context.Context, uint32) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for number := range n.Partitions {
		group.Go(func() error { return do(ctx, number) })
	}
	return group.Wait()
}

// ErrOlder means that libraries differ, and that a node's release can't replicate them.
var ErrOlder = errors.New("a node runs an earlier release, which doesn't replicate libraries")

// Library returns the latest version of a library with its code. ok is false if the library was
// changed since the state was read.
func (s *State) Library(ctx context.Context, name string) (l library.Library, ok bool, err error) {
	v := s.Latest[name]
	l = library.Library{Name: name, Time: v.Time}
	if !v.Exists() {
		return l, true, nil
	}
	number := slices.IndexFunc(s.Partitions, func(p library.Set) bool { return p[name] == v })
	p, err := s.of.Read(ctx, uint32(number), name)
	if err != nil {
		return l, false, err
	}
	l.Code = p.Codes[name]
	return l, l.Version() == v, nil
}

// Named lists libraries and indexes for a message, at most 8 of each.
func Named(names []string) string {
	var functions, indexes []string
	for _, name := range names {
		if index, ok := library.IndexOf(name); ok {
			indexes = append(indexes, index)
		} else {
			functions = append(functions, name)
		}
	}
	switch {
	case len(indexes) == 0:
		return listed("library", "libraries", functions)
	case len(functions) == 0:
		return listed("index", "indexes", indexes)
	}
	return listed("library", "libraries", functions) + " and " + listed("index", "indexes", indexes)
}

func listed(one, many string, names []string) string {
	const most = 8
	switch {
	case len(names) == 1:
		return one + " " + names[0]
	case len(names) > most:
		return fmt.Sprintf("%s %s and %d more", many, strings.Join(names[:most], ", "), len(names)-most)
	}
	return many + " " + strings.Join(names, ", ")
}
