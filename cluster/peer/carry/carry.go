// Package carry carries a namespace's libraries of functions and definitions of indexes to another cluster.
//
// Invariants:
//
//  1. A partition takes a version only if it is later than its own. So rounds may be repeated,
//     interrupted, and run by several processes at once.
//  2. A round writes nothing if the target knows the source's versions, and its partitions agree.
//  3. After two rounds without clients' changes, all partitions of the target have the code of the
//     latest version in either cluster.
//  4. A definition that the target refuses holds up no library of functions, and no other definition.
package carry

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store/index"
)

// Carrier carries libraries from one namespace to another. It is for one goroutine.
type Carrier struct {
	From, To *libraries.Namespace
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
			return false, fmt.Errorf("%s: %w", libraries.Named(names), libraries.ErrOlder)
		}
		return false, nil
	}
	all, waits := c.due(from, to)
	var functions, indexes []libraries.Due
	var refused []string
	for _, d := range all {
		switch takes, err := Takes(ctx, to, d.State, d.Name); {
		case err != nil:
			return false, err
		case !library.IsIndex(d.Name):
			functions = append(functions, d)
		case takes:
			indexes = append(indexes, d)
		case d.State.Latest[d.Name].Exists():
			refused = append(refused, d.Name)
		}
	}
	for _, some := range [][]libraries.Due{functions, indexes} {
		changed, err := to.Write(ctx, some)
		if err != nil {
			return false, err
		}
		waits = waits || changed
	}
	if len(refused) > 0 {
		return waits, fmt.Errorf("%s: %w", libraries.Named(refused), to.IndexFormat.Refusal())
	}
	return waits, nil
}

// due returns the libraries to write. waits says that others are left for the next round.
func (c *Carrier) due(from, to *libraries.State) (all []libraries.Due, waits bool) {
	news := func(name string) bool { return from.Latest[name].Later(to.Latest[name]) }
	for _, name := range from.Latest.Names() {
		if news(name) {
			all = append(all, libraries.Due{Name: name, State: from})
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
			all = append(all, libraries.Due{Name: name, State: to})
		default:
			waits = true
		}
	}
	return all, waits
}

// Takes reports whether all partitions of to accept the latest version that from has of a library or an index.
func Takes(ctx context.Context, to, from *libraries.State, name string) (bool, error) {
	switch {
	case !library.IsIndex(name), to.IndexFormat >= event.IndexOptionsFormat:
		return true, nil
	case to.IndexFormat == 0:
		return false, nil
	}
	l, _, err := from.Library(ctx, name) // if it has changed meanwhile, its present code decides
	return Fits(to.IndexFormat, l.Code), err
}

// Fits reports whether a target with format f accepts a definition. An empty code is a deletion.
func Fits(f libraries.IndexFormat, code []byte) bool {
	return f >= libraries.IndexFormat(index.FormatOf(code))
}
