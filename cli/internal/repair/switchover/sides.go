package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// sides has the namespaces of one cluster, by name. Each includes its databases.
type sides map[string]*primacy.Side

func sidesOf(answers map[string]nodeapi.Switched) sides {
	all := sides{}
	for name, a := range answers {
		all[name] = &a.Side
	}
	return all
}

func (s sides) names() []string { return slices.Sorted(maps.Keys(s)) }

func (s sides) some(is func(*primacy.Side) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s)), is)
}

func (s sides) all(is func(*primacy.Side) bool) bool {
	return !s.some(func(side *primacy.Side) bool { return !is(side) })
}

// only returns some of the namespaces.
func (s sides) only(names []string) sides {
	some := sides{}
	for _, name := range names {
		some[name] = s[name]
	}
	return some
}

// generation returns the highest one.
func (s sides) generation() (highest int64) {
	for _, side := range s {
		highest = max(highest, side.Generation, side.Heard.Generation)
	}
	return highest
}

// positions returns a position of each partition, by namespace or database.
func (s sides) positions(of func(primacy.Part) event.Position) map[string][]event.Position {
	all := map[string][]event.Position{}
	for _, side := range s {
		for _, p := range side.Partitions {
			all[p.Namespace] = append(all[p.Namespace], of(p))
		}
	}
	return all
}

// since returns the positions at which the roles were switched.
func (s sides) since() map[string][]event.Position {
	return s.positions(func(p primacy.Part) event.Position { return p.Since })
}

// lastEvents returns the last events before the partitions were closed.
func (s sides) lastEvents() map[string][]event.Position {
	return s.positions(func(p primacy.Part) event.Position { return p.LastEvent })
}

func texts(all map[string][]event.Position) map[string][]string {
	out := map[string][]string{}
	for name, positions := range all {
		for _, p := range positions {
			out[name] = append(out[name], p.String())
		}
	}
	return out
}

// describe lists positions, at most 16 of them.
func describe(all map[string][]string) string {
	var b strings.Builder
	n := 0
	for _, ns := range slices.Sorted(maps.Keys(all)) {
		for i, p := range all[ns] {
			if n++; n > 16 {
				return b.String() + " … (all are in the file)"
			}
			if b.Len() > 0 {
				b.WriteString(", ")
			}
			fmt.Fprintf(&b, "%s-%d at %s", ns, i, p)
		}
	}
	return b.String()
}

// send sends calls that work by hand too: through /synceronly if a namespace keeps no record.
func send(ctx context.Context, c *client.Cluster, read sides, asks map[string]nodeapi.Switch,
) (got map[string]nodeapi.Switched, err error) {
	if read.all(recorded) {
		return c.Switch(ctx, asks)
	}
	for name, ask := range asks {
		if _, err := c.SetRoleOf(ctx, name, ask.Call.Kind == primacy.Yield, ask.Call.Rank.Generation); err != nil {
			return nil, err
		}
	}
	return answersOf(c.Sides(ctx, slices.Collect(maps.Keys(asks)), 0))
}

func recorded(s *primacy.Side) bool { return s.Recorded }

func answersOf(read map[string]*primacy.Side, err error) (map[string]nodeapi.Switched, error) {
	if err != nil {
		return nil, err
	}
	all := map[string]nodeapi.Switched{}
	for name, side := range read {
		all[name] = nodeapi.Switched{Side: *side}
	}
	return all, nil
}
