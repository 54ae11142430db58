package app

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// utcTime returns the time in an option in ns since 1970, or 0 if it is empty. A time without a zone is in
// UTC, as scripts expect of this option. Other options use the local zone, so a warning names a difference.
func utcTime(c *cli.Context, flag string, parse program.TimeParser) (int64, error) {
	text, now := c.String(flag), time.Now()
	if text == "" {
		return 0, nil
	}
	t, err := parse(text, now.UTC())
	if err != nil {
		return 0, misused(c, flag, err)
	}
	if local, _ := program.Moment(text, now); !local.Equal(t) {
		program.Warn(c.App, fmt.Sprintf("--%s %q is read as UTC; for local time, add the zone, as in %s",
			flag, text, now.Format("2006-01-02T15:04Z07:00")))
	}
	return t.UnixNano(), nil
}

// diffSince returns the start of each database for diff --since.
func diffSince(c *cli.Context, a, b *databases) (contents.Times, error) {
	text := c.String("since")
	if _, err := time.Parse(time.DateOnly, text); err == nil {
		at, err := utcTime(c, "since", program.Start)
		return contents.At(at), err
	}
	t, err := program.Start(text, time.Now())
	switch {
	case errors.Is(err, program.ErrNoTime):
		return contents.Since(c.Context, program.WholeEvents(text), a.live, b.live)
	case err != nil:
		return contents.Times{}, misused(c, "since", err)
	}
	return contents.At(t.UnixNano()), nil
}
