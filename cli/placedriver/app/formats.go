package app

import "github.com/urfave/cli/v2"

func formatsCommand() *cli.Command {
	return command("formats", "", "enable new formats if all nodes support them; earlier releases can't read them", func(c *cli.Context, d *drivers) error {
		var answer struct {
			Event int `json:"event_format"`
		}
		if err := d.change(c.Context, "POST", "/cluster/upgrade/formats", nil, &answer); err != nil {
			return err
		}
		return say(c, answer, "events are written in format %d", answer.Event)
	})
}
