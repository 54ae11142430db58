package switchover

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/wayback"
)

// torn has the namespaces of a failover's survivor that a full sync has left inconsistent. The way back comes before
// the opening: clients with Sentinel write at once, and a value that they have built on can't be taken back.
type torn struct {
	*run
	ways []*wayback.Way
}

// read asks To. An earlier report doesn't do, because an operator may have taken a sync back since.
func (t *torn) read(ctx context.Context, namespaces []string) error {
	for _, name := range namespaces {
		records, err := t.To.FullSyncs(ctx, name)
		if err != nil {
			return err
		}
		if way := wayback.Of(t.To.Addresses(), name, records); way != nil {
			t.ways = append(t.ways, way)
		}
	}
	return nil
}

func (t *torn) hasWayBack() bool {
	return slices.ContainsFunc(t.ways, func(w *wayback.Way) bool { return w.Commands != nil })
}

// show prints the ways back. others are the third clusters.
func (t *torn) show(others []string) {
	for line := range strings.Lines(wayback.Text(t.ways, others, time.Now())) {
		t.say(Line{Step: t.current, State: Detail, Message: strings.TrimSuffix(line, "\n")})
	}
}

func (t *torn) advice() string {
	var all []string
	for _, w := range t.ways {
		all = append(all, w.Advice())
	}
	return strings.Join(all, "; and ")
}

func (t *torn) refusal() error {
	return failure.New(failure.Refused, "first "+t.advice()+". Then repeat this command. --force opens "+t.link.To.ID+
		" as it is, but writes of clients may then block the way back",
		"%s stays closed, because a full sync from %s has left it inconsistent", t.link.To.ID, t.link.From.ID)
}
