package drills

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// topic is a kind of changefeed into Kafka. The name of its topic is drill.topic and its id.
type topic struct{ id, options string }

var (
	keptChanges  = topic{"kept", "--handover --on-gap snapshot --on-growth keep"}
	addedChanges = topic{"added", "--handover --on-gap snapshot --on-growth add"}
	states       = topic{"states", "--handover --records state"}
	outbox       = topic{"outbox", "--table orders --records changes --on-gap fail --large fail --on-growth keep"}
	// plain has the default options, and the answer to the question of a growth.
	plain  = topic{"plain", "--on-growth keep"}
	topics = []topic{keptChanges, addedChanges, states, outbox, plain}
	// fromLog are those that continue from the log in any switch. They keep writes that only an old primary had.
	fromLog = []topic{outbox, plain}
)

func (d *drill) createTopics(options string) {
	for _, t := range topics {
		d.run(fmt.Sprintf("zankv-cdc changefeed create -c %s %s --nodes %s --sink-uri %s",
			t.id, t.options+" "+options, d.primary.GRPC, d.topic+t.id))
	}
}

// growAlike lets the other clusters follow one that has grown, so that they can continue the topics. Until then,
// doctor has to say that they can't.
func (d *drill) growAlike(grown *cluster) {
	for _, c := range d.others(grown) {
		if d.topic != "" && c.Partitions < grown.Partitions {
			if !d.standbyHasTopics() {
				d.awaitImmovable(len(topics))
			}
			d.finishSwitch(c)
			d.endArchiveGap(c)
			c.Grow(d.T, grown.Partitions)
			c.grown = time.Now()
			d.awaitImmovable(0)
		}
	}
}

// standbyHasTopics reports whether a switchover has left them there, because the counts differed.
func (d *drill) standbyHasTopics() bool {
	d.removeFenced()
	return strings.Contains(d.run("zankv-cdc changefeed list --nodes "+d.standby.GRPC, 0, 1).String(), states.id)
}

// replaceTopics begins new topics after a failover that couldn't continue them, as it advises. The new primary
// had so many partitions when the failover began, and may have grown before or after its check.
func (d *drill) replaceTopics(had int) {
	noted := d.standby.stopped.Sub(d.standby.grown) > time.Minute // a link reports the count that often
	alike := had == d.standby.Partitions && d.primary.Partitions == d.standby.Partitions
	if d.topic != "" && alike && noted && d.acceptGaps() {
		return
	}
	if d.topic == "" || alike && noted {
		d.Fatal("failover says that data is missing")
	}
	for _, t := range topics {
		d.run("zankv-cdc changefeed remove -c "+t.id+" --nodes "+d.primary.GRPC, 0, 4)
	}
	d.publish("--from snapshot")
}

// readyTopics may give both clusters the same count before topics move, whatever the state of their links.
func (d *drill) readyTopics() {
	if d.removeFenced(); d.topic == "" || d.oneIn(2) {
		return
	}
	for _, c := range d.clusters() {
		for c.Partitions < max(d.primary.Partitions, d.standby.Partitions) {
			pass(5 * time.Second) // an old primary that has just started finds out that its topics were taken over
			d.finishSwitch(c)
			if d.removeFenced(); !d.tryGrow(c, true) {
				d.Fatalf("%s can't grow like the other cluster", c)
			}
		}
	}
}

func (d *drill) awaitImmovable(want int) {
	d.removeFenced()
	d.await(time.Minute, func() error {
		said := d.run("zankv-cdc doctor --json --nodes "+d.standby.GRPC, 0, 1).String()
		if got := strings.Count(said, d.standby.ID+" can't continue changefeed"); got != want {
			return fmt.Errorf("doctor names %d topics that can't move, want %d", got, want)
		}
		return nil
	})
}

// verifyTopic checks rule 5.
func (d *drill) verifyTopic() {
	if d.topic == "" {
		return
	}
	d.verifyOutbox()
	for _, t := range topics {
		d.await(2*time.Minute, func() (err error) {
			if slices.Contains(fromLog, t) {
				return nil
			}
			values := d.consume(t).values()
			for _, n := range d.names() {
				got, want := values[n.key], d.keys[n]
				if !want.exists() {
					want = state{}
				}
				if n.db == 0 && n.table() == "counter" && got != want.fields[""].value {
					err = errors.Join(err, fmt.Errorf("topic %s has %s as %q, want %s", t.id, n, got, want))
				}
			}
			return err
		})
		line := "zankv-cdc verify " + d.topic + t.id
		if t == states && d.standby.alive() && d.standbyHasTopics() {
			line += " --nodes " + d.standby.GRPC
		} else if t == states {
			line += " --nodes " + d.primary.GRPC
		}
		d.run(line)
	}
}

// growWithTopics has a growth before a switch, one in the cluster that has taken the topics over, and a failover.
func (d *drill) growWithTopics() {
	if d.topic == "" {
		d.publish()
	}
	double := func() {
		d.work(30)
		d.primary.Grow(d.T, 2*d.primary.Partitions)
		d.work(30)
		d.growAlike(d.primary)
		d.verify()
	}
	double()
	d.switchWith((*handover).undisturbed)
	double()
	d.verifyTopic()
	if n := d.consume(keptChanges).snapshots; n != 0 {
		d.Errorf("the topic that keeps its partitions has %d snapshots", n)
	}
	d.failOver()
	d.work(30)
	d.verifyTopic()
}

// growWhileTopicsMove grows one cluster while a switchover has stopped before one of its calls. The growth is refused,
// or the topics go on in one of the clusters.
func (d *drill) growWhileTopicsMove(c *cluster, call string) {
	if d.topic == "" {
		d.publish()
	}
	d.work(30)
	d.switchWith(func(h *handover) {
		h.onlyLocks = true
		r := h.launch(d.ada, h.forward, &trap{mishap: suspend, from: `"kind":"` + call + `"`})
		h.watch(r)
		d.tryGrow(c, false)
		r.host.Isolate(false)
		if h.conclude(r, 0, 5); r.code != 0 { // its comparison can't follow the growth
			d.wantSaid(r.String(), "namespace grew", "Clients can write to dc-a again")
			h.repeat(d.ada)
		}
	})
	d.work(30)
	d.verifyTopic()
}
