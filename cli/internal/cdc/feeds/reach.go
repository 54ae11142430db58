package feeds

import (
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/term"
)

// Reach writes how far back the named log reaches, and how long each of its consumers may stand still.
func Reach(w io.Writer, name string, r *standing.Reach) {
	text := "reaches back " + term.Seconds(r.Seconds)
	switch {
	case r.Whole:
		text = "reaches back to the first change"
	case r.Seconds == 0 && r.Unknown > 0:
		text = "isn't known"
	}
	if r.Unknown > 0 {
		text += "; no answer from " + term.Count(r.Unknown, "partition")
	}
	fmt.Fprintf(w, "the log of %s %s\n", term.Plain(name), text)
	for _, c := range r.Consumers {
		if c.Lost {
			fmt.Fprintf(w, "  %s has lost its position\n", term.Plain(c.ID))
		} else {
			fmt.Fprintf(w, "  %s may stand still for %s more\n", term.Plain(c.ID), term.Seconds(c.SecondsLeft))
		}
	}
}
