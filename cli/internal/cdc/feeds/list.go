package feeds

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/term"
)

// List writes a table of changefeeds.
func List(w io.Writer, all []Status, now time.Time) error {
	t := term.NewTable("ID", "NAMESPACE", "STATE", "CAUSE", ">ENTRIES", ">LAG", "CHECKPOINT", "OWNED", "RUN BY", "SINK", ">EVENTS/S", ">BYTES/S")
	for i := range all {
		s := &all[i]
		standings := standing.Of(s, now)
		total := standing.Total(standings)
		cause := term.None
		if trouble := standing.Worst(standings); trouble != nil {
			cause = fmt.Sprintf("%s: %s", trouble.Stage, trouble.Code)
			if b := trouble.Bottleneck; b != nil {
				cause += fmt.Sprintf(", %s: %s", b.Stage, b.Code)
			}
		}
		t.Row(s.Spec.ID, s.Spec.Namespace, string(standing.State(s, standings)), cause, fmt.Sprint(total.LagEntries), term.Seconds(total.LagSeconds), term.Time(total.Time),
			fmt.Sprintf("%d of %d", total.Owned, standing.Count(s)), runner(&s.Spec), s.Spec.SinkURI, term.Rate(total.EventsPerSecond), bytesize.Text(total.BytesPerSecond))
	}
	_, err := t.WriteTo(w)
	return err
}

// position formats a checkpoint's position. The zero position means that nothing was written yet.
func position(p event.Position) string {
	if p.IsZero() {
		return term.None
	}
	return p.String()
}

// Checkpoints writes a table of the partitions' checkpoints.
func Checkpoints(w io.Writer, s *Status, now time.Time) error {
	t := term.NewTable(">PARTITION", "STATE", ">POSITION", "TIME", "SAVED", "SET", "CHAIN", "HISTORY")
	for _, p := range standing.Of(s, now) {
		if !p.Begun {
			t.Row(fmt.Sprint(p.Partition), string(p.State), term.None, term.None, term.None, term.None, term.None, term.None)
			continue
		}
		set := "by the sink"
		switch {
		case p.Progress.Forced:
			set = "by hand"
		case p.Progress.Position.IsZero():
			set = term.None
		}
		chain := term.None
		if !p.Progress.Chain.IsZero() {
			chain = p.Progress.Chain.String()
		}
		t.Row(fmt.Sprint(p.Partition), string(p.State), position(p.Progress.Position), term.Time(p.Progress.Time), term.Time(p.Progress.Updated), set, chain, cmp.Or(p.Progress.History.String(), term.None))
	}
	_, err := t.WriteTo(w)
	return err
}
