package drills

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/repair/status"
)

func (d *drill) other(c *cluster) *cluster {
	if c == d.primary {
		return d.standby
	}
	return d.primary
}

// link starts the syncers from a cluster to the other one, except those that run.
func (d *drill) link(from *cluster) {
	lines := []string{d.command("sync --source 127.0.0.1:12482")}
	if from == d.standby {
		lines[0] = d.command("sync --source 127.0.0.1:12382")
	}
	if d.kafka != nil {
		topic := d.kafka.uri(from.ID)
		lines = []string{
			"zankv-cdc sync --settings --source " + from.GRPC + " --target " + topic,
			"zankv-cdc sync --settings --source " + topic + " --target " + d.other(from).GRPC,
		}
	}
	for i, line := range lines {
		if i == len(d.syncers[from.ID]) {
			d.syncers[from.ID] = append(d.syncers[from.ID], d.spawn(line))
		} else if !d.syncers[from.ID][i].running() {
			d.syncers[from.ID][i] = d.spawn(line)
		}
	}
}

func (d *drill) unlink(from *cluster) {
	d.tell("the syncers from %s stop", from)
	for _, p := range d.syncers[from.ID] {
		p.end()
	}
	delete(d.syncers, from.ID)
}

// linkBoth starts both directions, in any order and with any pause.
func (d *drill) linkBoth() {
	first := pick(d, d.primary, d.standby)
	d.link(first)
	pass(pick(d, 0, time.Second, 12*time.Second))
	d.link(d.other(first))
}

// catchUp repeats status until it shows that no link has anything to deliver.
func (d *drill) catchUp() {
	d.Helper()
	d.await(3*time.Minute, func() error {
		p := d.run(d.command("status")+" --json", 0, 1, 5)
		var s status.Standing
		d.must(json.NewDecoder(strings.NewReader(p.String())).Decode(&s))
		done := 0
		for _, way := range s.Ways {
			if d.syncers[way.From] != nil && way.Entries == 0 {
				done++
			}
		}
		if p.code != 0 || done < len(d.syncers)*d.databases {
			return fmt.Errorf("the links lag: %s", p)
		}
		return nil
	})
}
