package switchover

import (
	"fmt"
	"io"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/term"
)

// Printer shows a run. The steps go to Out, and the progress of the current step to Progress. With
// JSON set, each Line becomes a line of JSON on Out.
type Printer struct {
	Out, Progress io.Writer
	JSON          bool
	now           string // the current step
	open          bool   // the terminal shows an unfinished line of progress
}

// Say prints a line.
func (p *Printer) Say(l Line) {
	if p.JSON {
		_ = feeds.JSONLine(p.Out, l) // a closed pipe must not stop a switch halfway
		return
	}
	if p.open {
		fmt.Fprint(p.Progress, term.Line)
		p.open = false
	}
	text := term.Plain(l.Message)
	switch {
	case l.Step == "":
		fmt.Fprintf(p.Out, "%s: %s\n", l.State, text)
	case l.State == Running && p.now != l.Step:
		p.now = l.Step
		fmt.Fprintf(p.Out, "%s %s\n", head(l), text)
	case l.State == Running && term.Is(p.Progress):
		fmt.Fprint(p.Progress, "    "+text)
		p.open = true
	case l.State == Running:
		fmt.Fprintf(p.Progress, "    %s\n", text)
	case l.State == Done:
		fmt.Fprintf(p.Out, "    ok (%s): %s\n", term.Seconds(float64(l.TookMS)/1000), text)
	case l.State == Failed:
		fmt.Fprintln(p.Out, "    failed") // the returned error has the details
	case l.State == Detail:
		fmt.Fprintf(p.Out, "    %s\n", text)
	case l.State == Warning:
		fmt.Fprintf(p.Out, "    note: %s\n", text)
	default:
		fmt.Fprintf(p.Out, "%s %s: %s\n", head(l), l.State, text)
	}
}

// head returns a step's number and name.
func head(l Line) string { return fmt.Sprintf("%d/%d %-12s", l.Number, l.Steps, l.Step) }
