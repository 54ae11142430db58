package app

import (
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/reading"
	"github.com/zankv/zankv/cli/internal/term"
)

// showReading returns a meter if a person watches standard error, and otherwise nil. Until end is called, the
// program's writers keep their text apart from the progress line.
func showReading(c *cli.Context) (meter *reading.Meter, end func()) {
	stdout, stderr := c.App.Writer, c.App.ErrWriter
	if !term.Is(stderr) || c.Bool("json") {
		return nil, func() {}
	}
	meter, stop := reading.Show(stderr)
	if c.App.ErrWriter = meter.Beside(stderr); term.Is(stdout) {
		c.App.Writer = meter.Beside(stdout)
	}
	return meter, func() {
		stop()
		c.App.Writer, c.App.ErrWriter = stdout, stderr
	}
}
