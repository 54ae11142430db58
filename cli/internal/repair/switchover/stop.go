package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// poll is the time between two checks of the progress. Clients may be waiting.
	poll = 10 * time.Millisecond
	// tell is the time between two reports of it.
	tell = time.Second
	// stall is the time without progress after which a step gives up.
	stall = time.Minute
)

func planStop(r *Run) string {
	return fmt.Sprintf("POST /synceronly?enable=true, on a node of %s: clients get \"The cluster is only allowing syncer write\"", r.state.From.Cluster)
}

// stopWrites closes From to clients and records its last events. No client's write comes after
// them.
func stopWrites(ctx context.Context, r *Run) (string, error) {
	closed, targets := map[string][]string{}, map[string][]string{}
	partitions := 0
	for _, ns := range r.state.Namespaces {
		roles, err := r.From.SetRole(ctx, ns, true)
		if err != nil {
			return "", err
		}
		at, err := positions(ownRoles(roles, ns))
		if err != nil {
			return "", err
		}
		ends, err := r.ends(ctx, ns, at)
		if err != nil {
			return "", err
		}
		if len(ends) != len(at) {
			return "", fmt.Errorf("namespace %s of %s: %d partitions were closed, but it has %d", ns, r.state.From.Cluster, len(at), len(ends))
		}
		closed[ns], targets[ns] = texts(at), texts(ends)
		partitions += len(at)
	}
	r.state.Closed, r.state.Targets = closed, targets
	return fmt.Sprintf("clients can't write to %s: %s", r.state.From.Cluster, describe(closed)), noNewDatabase(ctx, r)
}

// positions returns the positions of a role switch by partition number.
func positions(roles *nodeapi.Roles) ([]event.Position, error) {
	all := make([]event.Position, len(roles.Partitions))
	for _, p := range roles.Partitions {
		name := p.Partition[strings.LastIndexByte(p.Partition, '-')+1:]
		var n int
		if _, err := fmt.Sscanf(name, "%d", &n); err != nil || n < 0 || n >= len(all) {
			return nil, fmt.Errorf("/synceronly: partition %q is none of %d", p.Partition, len(all))
		}
		at, err := event.ParsePosition(p.Position)
		if err != nil {
			return nil, fmt.Errorf("/synceronly: partition %s: %w", p.Partition, err)
		}
		all[n] = at
	}
	return all, nil
}

func texts(all []event.Position) []string {
	out := make([]string, len(all))
	for i, p := range all {
		out[i] = p.String()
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

// stillClosed returns an error if From was opened since it was closed, or has a new database.
func stillClosed(ctx context.Context, r *Run) error {
	for _, ns := range r.state.Namespaces {
		roles, err := rolesOf(ctx, r.From, ns)
		if err != nil {
			return err
		}
		at, err := positionsOf(roles)
		if err != nil || !roles.Closed() || strings.Join(at, " ") != strings.Join(r.state.Closed[ns], " ") {
			return failure.New(failure.Refused, "",
				"namespace %s of %s was reopened to clients, so the earlier checks are void", ns, r.state.From.Cluster)
		}
	}
	if r.state.begun(stepOpen) != nil {
		return r.closeUnlisted(ctx)
	}
	return noNewDatabase(ctx, r)
}

func positionsOf(roles *nodeapi.Roles) ([]string, error) {
	at, err := positions(roles)
	return texts(at), err
}

// allowWrites opens From to clients again.
func allowWrites(ctx context.Context, r *Run) (string, error) {
	if _, err := r.openAll(ctx, r.From, 0); err != nil {
		return "", err
	}
	r.state.Closed, r.state.Targets = nil, nil
	return "clients can write to " + r.state.From.Cluster, nil
}

// catchUp waits until To has every event of From up to the position where From was closed.
func catchUp(ctx context.Context, r *Run) (string, error) {
	began, told, moved := time.Now(), time.Now(), time.Now()
	var first, least uint64
	for looks := 0; ; looks++ {
		if same, err := r.same(ctx); same || err != nil {
			return fmt.Sprintf("%s has all writes of %s", r.state.To.Cluster, r.state.From.Cluster), err
		}
		left, err := r.left(ctx)
		if err != nil {
			return "", err
		}
		if len(left.missing) == 0 {
			return fmt.Sprintf("%s has all writes of %s", r.state.To.Cluster, r.state.From.Cluster), nil
		}
		if looks == 0 || left.entries < least {
			least, moved = left.entries, time.Now()
		}
		if looks == 0 {
			first = left.entries
		}
		if time.Since(told) >= tell {
			told = time.Now()
			r.progress("%s", pace(first, left.entries, time.Since(began)))
		}
		if time.Since(moved) > stall {
			return "", failure.New(failure.Unavailable, "see what holds the syncer back: zankv-cdc doctor --nodes "+r.From.String(),
				"no progress for %s; still missing: %s: %s",
				term.Seconds(stall.Seconds()), term.Count(left.entries, "entry"),
				strings.Join(left.missing[:min(len(left.missing), 4)], "; "))
		}
		if err := wait.For(ctx, poll); err != nil {
			return "", err
		}
	}
}

// same reports whether the keys that changed since the comparison are equal again. Then To has all
// changes of From, although a checkpoint may still be behind: a syncer takes a second to move one
// past events that have nothing for its partition.
func (r *Run) same(ctx context.Context) (bool, error) {
	if r.Verify != VerifyBefore {
		return false, nil
	}
	for _, ns := range r.state.Namespaces {
		n, err := r.compared[ns].Next(ctx)
		if err != nil {
			return false, err
		}
		r.recent = max(r.recent, n)
		if len(r.compared[ns].Unequal(0)) > 0 {
			return false, nil
		}
	}
	r.equal = true
	return true, nil
}

// left returns how much To lacks of From's content at that position.
func (r *Run) left(ctx context.Context) (lag, error) {
	var all lag
	for _, ns := range r.state.Namespaces {
		ends, err := r.parsed(r.state.Targets[ns])
		if err != nil {
			return lag{}, err
		}
		l, err := r.lag(ctx, ns, ends)
		if err != nil {
			return lag{}, err
		}
		all.add(l)
	}
	return all, nil
}

// closed returns the positions at which a namespace of From was closed.
func (r *Run) closed(namespace string) ([]event.Position, error) {
	return r.parsed(r.state.Closed[namespace])
}

func (r *Run) parsed(texts []string) ([]event.Position, error) {
	all := make([]event.Position, len(texts))
	for i, text := range texts {
		var err error
		if all[i], err = event.ParsePosition(text); err != nil {
			return nil, fmt.Errorf("%s: %w", r.Options.File, err)
		}
	}
	return all, nil
}

// pace describes how much is left, the rate, and the estimated time.
func pace(first, left uint64, since time.Duration) string {
	text := term.Count(left, "entry") + " left"
	if first <= left || since < tell {
		return text
	}
	rate := float64(first-left) / since.Seconds()
	return fmt.Sprintf("%s, %s entries/s, about %s", text, term.Rate(rate), term.Seconds(float64(left)/rate))
}
