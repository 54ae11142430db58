package app

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/replay/syncer"
)

// syncLine describes a syncer's progress in one line.
func syncLine(p syncer.Progress) string {
	if p.Partitions == 0 {
		return "this process runs no partition at the moment"
	}
	text := term.Count(p.Partitions, "partition") + ": "
	switch {
	case p.Syncing > 0:
		text += fmt.Sprintf("full sync of %d, %s so far, %s/s%s", p.Syncing, bytesize.Text(int64(p.FullBytes)), bytesize.Text(p.FullPerSecond), remaining(p.FullETASeconds, "done"))
	case p.LagSeconds >= 1:
		text += fmt.Sprintf("%s behind, %s, %s%s", term.Seconds(p.LagSeconds), term.Count(p.LagEntries, "entry"), bytesize.Text(int64(p.LagBytes)), remaining(p.ETASeconds, "caught up"))
	default:
		text += "in step"
	}
	text += fmt.Sprintf("; %s events/s, %s/s", term.Rate(p.EventsPerSecond), bytesize.Text(p.BytesPerSecond))
	for _, t := range p.Trouble.All() {
		text += fmt.Sprintf("; %s: %s", t.Stage, t.Code)
	}
	return term.Plain(text)
}

// remaining returns ", what in 5 s", or "" if the time is unknown or below 0.1 s.
func remaining(seconds float64, what string) string {
	if seconds < 0.1 {
		return ""
	}
	return ", " + what + " in " + term.Seconds(seconds)
}
