package drills

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// topic is a kind of changefeed into Kafka. The name of its topic is drill.topic and its id.
type topic struct{ id, options string }

var (
	keptChanges  = topic{"kept", "--on-growth keep"}
	addedChanges = topic{"added", "--on-growth add"}
	states       = topic{"states", "--records state"}
	topics       = []topic{keptChanges, addedChanges, states}
)

func (d *drill) createTopics() {
	for _, t := range topics {
		d.run(fmt.Sprintf("zankv-cdc changefeed create -c %s %s --handover --nodes %s --sink-uri %s",
			t.id, t.options, d.primary.GRPC, d.topic+t.id))
	}
}

// growAlike lets the other clusters follow one that has grown, so that they can continue the topics. Until then,
// doctor has to say that they can't.
func (d *drill) growAlike(grown *cluster) {
	for _, c := range d.others(grown) {
		if d.topic != "" && c.Partitions < grown.Partitions {
			d.awaitImmovable(len(topics))
			d.finishSwitch(c)
			c.Grow(d.T, grown.Partitions)
			d.awaitImmovable(0)
		}
	}
}

// readyTopics gives both clusters the same count before topics move, whatever the state of their links.
func (d *drill) readyTopics() {
	if d.growths.topicsMove = false; d.topic == "" {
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
	d.growths.topicsMove = true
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
	for _, t := range topics {
		d.await(2*time.Minute, func() (err error) {
			values := d.consume(t).values()
			for _, n := range d.names() {
				got, want := values[n.key], d.keys[n]
				if n.db == 0 && n.table() == "counter" && got != want.fields[""].value {
					err = errors.Join(err, fmt.Errorf("topic %s has %s as %q, want %s", t.id, n, got, want))
				}
			}
			return err
		})
		if t != states {
			d.run("zankv-cdc verify " + d.topic + t.id)
		}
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
