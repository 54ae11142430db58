package libraries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event/library"
)

// ErrOlder means that libraries differ, and that a node's release can't replicate them.
var ErrOlder = errors.New("a node runs an earlier release, which doesn't replicate libraries")

// Carrier carries libraries from one namespace to another. It is for one goroutine.
type Carrier struct {
	From, To *Namespace
	// uneven has the latest versions that only some of the target's partitions had in the last round.
	uneven library.Set
}

// Round writes to the target's partitions the versions that they lack. again says that another round
// is needed soon.
func (c *Carrier) Round(ctx context.Context) (again bool, err error) {
	from, err := c.From.ReadAll(ctx)
	if err != nil {
		return false, err
	}
	to, err := c.To.ReadAll(ctx)
	if err != nil {
		return false, err
	}
	if from.Older || to.Older {
		if names := library.Differing(append(to.Partitions, from.Latest)...); len(names) > 0 {
			return false, fmt.Errorf("%s: %w", Named(names), ErrOlder)
		}
		return false, nil
	}
	all, waits := c.due(from, to)
	var functions, indexes []due
	var refused []string
	for _, d := range all {
		switch takes, err := to.Takes(ctx, d.state, d.name); {
		case err != nil:
			return false, err
		case !library.IsIndex(d.name):
			functions = append(functions, d)
		case takes:
			indexes = append(indexes, d)
		case d.state.Latest[d.name].Exists():
			refused = append(refused, d.name)
		}
	}
	for _, some := range [][]due{functions, indexes} {
		changed, err := to.write(ctx, some)
		if err != nil {
			return false, err
		}
		waits = waits || changed
	}
	if len(refused) > 0 {
		return waits, fmt.Errorf("%s: %w", Named(refused), to.IndexFormat.Refusal())
	}
	return waits, nil
}

// write sends libraries to the partitions that lack them. again says that one has changed meanwhile.
func (s *State) write(ctx context.Context, all []due) (again bool, err error) {
	var batch []library.Library
	size := 0
	for _, d := range all {
		l, ok, err := d.state.Library(ctx, d.name)
		if err != nil {
			return false, err
		}
		if !ok {
			again = true
			continue
		}
		need := 2*len(l.Name) + len(l.Code) + overhead
		if size += need; size > s.maxEventBytes/4 {
			if err := s.merge(ctx, batch); err != nil {
				return false, err
			}
			batch, size = nil, need
		}
		batch = append(batch, l)
	}
	return again, s.merge(ctx, batch)
}

// overhead is about the size of a library's rows in an event, without name and code.
const overhead = 128

// due is a library that the target needs, and the cluster that has its latest version.
type due struct {
	name  string
	state *State
}

// due returns the libraries to write. waits says that others are left for the next round.
func (c *Carrier) due(from, to *State) (all []due, waits bool) {
	news := func(name string) bool { return from.Latest[name].Later(to.Latest[name]) }
	for _, name := range from.Latest.Names() {
		if news(name) {
			all = append(all, due{name, from})
		}
	}
	// The target's partitions also differ while a client's command goes through them. If the round
	// overtook that command, FUNCTION LOAD would fail because its library exists. So the difference has
	// to last for two rounds.
	before := c.uneven
	c.uneven = library.Set{}
	for _, name := range library.Differing(to.Partitions...) {
		switch c.uneven[name] = to.Latest[name]; {
		case news(name):
		case before[name] == to.Latest[name]:
			all = append(all, due{name, to})
		default:
			waits = true
		}
	}
	return all, waits
}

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

// merge sends each partition those of the libraries that it lacks.
func (s *State) merge(ctx context.Context, all []library.Library) error {
	versions := make([]library.Version, len(all))
	for i := range all {
		versions[i] = all[i].Version()
	}
	return s.of.each(ctx, func(ctx context.Context, number uint32) error {
		req := &replaypb.MergeLibrariesRequest{Namespace: s.of.Name, Partition: number}
		var names []string
		for i, l := range all {
			if versions[i].Later(s.Partitions[number][l.Name]) {
				req.Libraries = append(req.Libraries, &replaypb.Library{Name: l.Name, Time: l.Time, Code: l.Code})
				names = append(names, l.Name)
			}
		}
		if len(names) == 0 {
			return nil
		}
		err := s.of.AtLeader(ctx, number, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := replaypb.NewLibrariesClient(conn).Merge(ctx, req)
			return err
		})
		if err != nil {
			return fmt.Errorf("writing %s to %s-%d: %w", Named(names), s.of.Name, number, err)
		}
		return nil
	})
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
