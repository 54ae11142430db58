package drills

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/repair/status"
)

// syncCommands returns the syncers of one link.
func (d *drill) syncCommands(from, to *cluster) []string {
	sync := func(source, target string) string {
		return "zankv-cdc sync --settings --source " + source + " --target " + target
	}
	switch {
	case d.kafka != nil:
		return []string{sync(from.GRPC, d.kafka.uri(from.ID)), sync(d.kafka.uri(from.ID), to.GRPC)}
	case from == d.third || to == d.third:
		return []string{sync(from.GRPC, to.GRPC)}
	case from == d.standby:
		return []string{d.command("sync --source 127.0.0.1:12382")}
	}
	return []string{d.command("sync --source 127.0.0.1:12482")}
}

// link starts the syncers from a cluster to the others, except those that run.
func (d *drill) link(from *cluster) {
	var lines []string
	for _, to := range d.others(from) {
		lines = append(lines, d.syncCommands(from, to)...)
	}
	for i, line := range lines {
		if i == len(d.syncers[from.ID]) {
			d.syncers[from.ID] = append(d.syncers[from.ID], d.spawnSyncer(from, line))
		} else if !d.syncers[from.ID][i].running() {
			d.syncers[from.ID][i] = d.spawnSyncer(from, line)
		}
	}
}

// spawnSyncer starts a syncer at its source's site. Those of a link through Kafka run beside the broker.
func (d *drill) spawnSyncer(from *cluster, line string) *process {
	if d.kafka != nil {
		return d.spawn(line)
	}
	return d.spawnOn(from.Host.Neighbour().Dial, d.story.of("syncer of "+from.ID), line)
}

func (d *drill) unlink(from *cluster) {
	d.tell("the syncers from %s stop", from)
	for _, p := range d.syncers[from.ID] {
		p.end()
	}
	delete(d.syncers, from.ID)
}

func (d *drill) unlinkAll() {
	for _, c := range d.clusters() {
		d.unlink(c)
	}
}

// linkAll starts all directions, in any order and with any pause.
func (d *drill) linkAll() {
	first := pick(d, d.clusters()...)
	d.link(first)
	pass(pick(d, 0, time.Second, 12*time.Second))
	for _, c := range d.others(first) {
		d.link(c)
	}
}

// standing is the output of status.
type standing struct {
	Clusters   []struct{ Conflicts, Diverged int }
	*process   `json:"-"`
	Ways       []status.Way
	Namespaces []struct {
		Primary, Next, Undo string
		Switch              *struct{ From, To string }
	}
}

func (d *drill) status() (s standing) {
	d.Helper()
	line := d.command("status")
	if d.mesh {
		line = "zankv-repair status --clusters " + d.primary.GRPC + "," + d.standby.GRPC + "," + d.third.GRPC
	}
	p := d.run(line+" --json", 0, 1, 5)
	d.must(json.NewDecoder(strings.NewReader(p.String())).Decode(&s))
	s.process = p
	return s
}

// catchUp repeats status until it shows that no link has anything to deliver.
func (d *drill) catchUp() {
	d.Helper()
	d.await(3*time.Minute, func() error {
		s, done := d.status(), 0
		for _, way := range s.Ways {
			if d.syncers[way.From] != nil && way.Entries == 0 {
				done++
			}
		}
		if s.code != 0 || done < len(d.syncers)*len(d.others(d.primary))*d.databases {
			return fmt.Errorf("the links lag: %s", s)
		}
		return nil
	})
	for _, c := range d.clusters() {
		c.overrode = c.overrode && d.syncers[c.ID] == nil
	}
}
