package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
)

// events counts the lines that have each entry id. A snapshot counts only at the topic's start, or after a gap.
func (d *drill) events(of topic) map[string]int {
	t := sure(kafka.OpenTopic(d.ctx, sure(kafka.ParseURI(d.topic+of.id))(d), "", ""))(d)
	defer t.Close()
	events := map[string]int{}
	for n, ends := range sure(t.Ends(d.ctx))(d) {
		r := t.Reader(uint32(n), ends.First, ends.End)
		for first := true; ; first = false {
			m, err := r.Next(d.ctx)
			if errors.Is(err, io.EOF) {
				break
			}
			if sure(m, err)(d).Kind == message.SnapshotBegin && !first && !slices.Contains(d.gaps, of) {
				d.Fatalf("topic %s has a snapshot, and no gap: %s", of.id, m.Value)
			}
			var line struct{ Entries map[string][]string }
			d.must(json.Unmarshal(m.Value, &line))
			for id, fields := range line.Entries {
				events[id] += min(len(fields), 1)
			}
		}
	}
	return events
}

// sellByTutorial writes some orders, each with its event in a stream of its own.
func (d *drill) sellByTutorial() {
	for range 3 {
		d.sales++
		stream := fmt.Sprintf("orders:{%d}:paid", d.sales)
		sure(d.primary.clients[0].TxPipelined(d.ctx, func(p redis.Pipeliner) error {
			p.Set(d.ctx, fmt.Sprintf("sale:{%d}", d.sales), 1, 0)
			p.Do(d.ctx, "xadd", stream, fmt.Sprint(d.sales, "-1"), "paid", 1)
			return p.Expire(d.ctx, stream, 24*time.Hour).Err()
		}))(d)
	}
}

// loseBroker lets the primary take orders that reach no topic, until end is called.
func (d *drill) loseBroker() (end func()) {
	d.kafka.refused.Store(new(path.Base(d.topic)))
	d.sellByTutorial()
	return func() { d.kafka.refused.Store(nil) }
}

// verifyOutbox checks rule 13.
func (d *drill) verifyOutbox() {
	var ids []string
	for _, n := range d.names() {
		if n.db == 0 && n.table() == "orders" {
			ids = append(ids, d.keys[n].items...)
		}
	}
	for sale := 1; sale <= d.sales; sale++ {
		if d.do(fmt.Sprintf("exists sale:{%d}", sale)) == "[1]" {
			ids = append(ids, fmt.Sprint(sale, "-1"))
		}
	}
	d.awaitEvents(ids, func(topic) bool { return false })
}

// watchUnsentOrders returns the check of rule 14 for a failback that begins.
func (d *drill) watchUnsentOrders() (verify func()) {
	if d.topic == "" {
		return func() {}
	}
	var ids []string
	for n, s := range d.unsent {
		for _, id := range s.items {
			if n.db == 0 && n.table() == "orders" && !slices.Contains(d.shared[n].items, id) {
				ids = append(ids, id)
			}
		}
	}
	earlier := len(d.gaps)
	return func() {
		d.awaitEvents(ids, func(t topic) bool { return slices.Contains(d.gaps[earlier:], t) })
		d.verifyOutbox()
	}
}

// awaitEvents waits until each topic in fromLog has some entries, or is excused.
func (d *drill) awaitEvents(ids []string, excused func(topic) bool) {
	d.Helper()
	d.await(2*time.Minute, func() (err error) {
		if d.acceptGaps(); d.standby.alive() { // unequal partitions leave the topics there
			d.acceptGapsIn(d.standby)
		}
		for _, t := range fromLog {
			events := d.events(t)
			for _, id := range ids {
				if events[id] == 0 && !excused(t) {
					err = errors.Join(err, fmt.Errorf("order %s has no event in topic %s", id, t.id))
				}
			}
		}
		return err
	})
}

// acceptGaps accepts those of the primary's topics, and reports whether the outbox had one.
func (d *drill) acceptGaps() (ofOutbox bool) {
	return slices.Contains(d.acceptGapsIn(d.primary), outbox)
}

// acceptGapsIn accepts those of a cluster's topics, and returns the topics that had one.
func (d *drill) acceptGapsIn(c *cluster) (had []topic) {
	for _, t := range topics {
		said := d.run("zankv-cdc changefeed accept-gap --no-confirm -c "+t.id+" --nodes "+c.GRPC, 0, 4).String()
		if strings.Contains(said, "accepted:") {
			had = append(had, t)
		}
		if slices.Contains(fromLog, t) && strings.Contains(said, "taken over with a snapshot") {
			d.Fatalf("topic %s got a snapshot, although the log had its changes", t.id)
		}
	}
	d.gaps = append(d.gaps, had...)
	return had
}

// shop has an outbox whose streams keep one entry, so that no snapshot brings an event. Its orders are numbered from 1.
type shop struct {
	*drill
	orders int
}

func (d *drill) openShop() *shop {
	if d.databases = 1; d.topic == "" {
		d.publish()
	}
	d.link(d.standby)
	d.catchUp()
	s := &shop{drill: d}
	s.sell("orders:a")
	pass(2 * time.Minute)
	return s
}

func (s *shop) sell(stream string) {
	for range 5 {
		s.orders++
		s.do(fmt.Sprintf("xadd %s maxlen 1 %d-0 paid 1", stream, s.orders))
	}
	pass(3 * time.Second)
}

func (s *shop) wantEachOnce() {
	s.Helper()
	for _, t := range fromLog {
		s.await(2*time.Minute, func() (err error) {
			events := s.events(t)
			for order := 1; order <= s.orders; order++ {
				if n := events[fmt.Sprint(order, "-0")]; n != 1 {
					err = errors.Join(err, fmt.Errorf("order %d has %d events in topic %s", order, n, t.id))
				}
			}
			return err
		})
		s.run("zankv-cdc verify " + s.topic + t.id)
	}
}

// crash stops the primary, and returns the command that opens the standby.
func (s *shop) crash() string {
	s.stopSending()
	s.stop(s.primary)
	s.kafka.refused.Store(nil)
	s.primary, s.standby = s.standby, s.primary
	return "zankv-repair failover --to " + s.primary.GRPC
}

func (s *shop) doctor(code int) string {
	return s.run("zankv-cdc doctor --nodes "+s.primary.GRPC, code).String()
}

func (d *drill) outboxInPlannedSwitch() {
	s := d.openShop()
	for table, want := range map[string]bool{"orders": true, "users": false} {
		feed := " -c " + table + " --nodes " + d.primary.GRPC
		p := d.run("zankv-cdc changefeed create --records state --table " + table + " --sink-uri " + d.topic + table + feed)
		if d.run("zankv-cdc changefeed remove" + feed); strings.Contains(p.String(), "has streams") != want {
			d.Errorf("state records of %s: %s", table, p)
		}
	}
	for _, options := range []string{"", " --force"} {
		d.run("zankv-repair switchover --changefeeds --from " + d.primary.GRPC + " --to " + d.standby.GRPC + options)
		d.primary, d.standby = d.standby, d.primary
		pass(5 * time.Second)
		s.sell("orders:a")
		if s.wantEachOnce(); strings.Contains(s.doctor(0), "(missing)") {
			d.Error("doctor misses a changefeed that has moved")
		}
	}
}

// outboxBehindTheLink lets the broker stall for minutes before the primary dies.
func (d *drill) outboxBehindTheLink() {
	s := d.openShop()
	d.kafka.refused.Store(new(path.Base(d.topic)))
	s.sell("orders:a")
	pass(3 * time.Minute)
	s.sell("orders:a")
	failover := s.crash()
	d.run(failover)
	s.sell("orders:a")
	said := d.run(failover + " --changefeeds").String()
	d.wantNamedGaps(said, "has", "added kept")
	d.wantSaid(said, "accept-gap --nodes "+d.primary.GRPC+" -c kept")
	s.sell("orders:a")
	s.wantEachOnce()
	d.wantSaid(s.doctor(1), "taken over with a snapshot", "accept-gap -c "+keptChanges.id)
}

// outboxAheadOfTheLink has orders in the topic that reach the new primary only after the failover and a restart.
func (d *drill) outboxAheadOfTheLink() {
	s := d.openShop()
	d.stopSending()
	s.sell("orders:delivered")
	d.kafka.refused.Store(new(path.Base(d.topic)))
	s.sell("orders:delivered")
	d.run(s.crash() + " --changefeeds")
	s.sell("orders:a")
	d.stop(d.primary)
	d.start(d.primary)
	d.comeBack()
	d.linkAll()
	s.wantEachOnce()
}

// outboxBeyondTheLog lets the standby drop the orders that the topic lacks.
func (d *drill) outboxBeyondTheLog() {
	s := d.openShop()
	d.kafka.refused.Store(new(path.Base(d.topic)))
	s.sell("orders:a")
	failover := s.crash()
	d.run(failover)
	d.pad(d.primary)
	d.dropLog(d.primary)
	said := d.run(failover+" --changefeeds", 7).String()
	d.wantSaid(said, "before the start of this cluster's log")
	d.wantNamedGaps(said, "has", "added kept outbox plain")
	s.wantStopUntilAccepted("before the start of this cluster's log")
	if s.events(plain)[fmt.Sprint(s.orders, "-0")] != 1 {
		d.Error("the default changefeed doesn't fall back to a snapshot")
	}
}

// snapshotBeforeLateWrites removes orders from a reader's table that only the old primary had. So the topic has to
// repeat them when they arrive.
func (d *drill) snapshotBeforeLateWrites() {
	s := d.openShop()
	d.stopSending()
	s.sell("orders:late")
	// Otherwise it fences its successor on its return, which makes that open the topic again.
	d.run("zankv-cdc changefeed remove -c plain --nodes " + d.primary.GRPC)
	failover := s.crash()
	d.run(failover)
	d.pad(d.primary)
	d.dropLog(d.primary)
	d.run(failover+" --changefeeds", 7)
	d.comeBack()
	d.linkAll()
	pass(time.Minute)
	if d.acceptGaps(); d.events(plain)["10-0"] != 2 {
		d.Error("the late order doesn't follow the snapshot")
	}
}

func (d *drill) outboxInRecreatedTopic() {
	s := d.openShop()
	broker, topic := sure(net.Dial("tcp", d.kafka.broker))(d), path.Base(d.topic)+outbox.id
	defer broker.Close()
	d.kafka.ask(broker, &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, TimeoutMillis: 60000})
	d.kafka.awaitPartitions(broker, topic, 0)
	s.sell("orders:a")
	pass(2 * time.Minute)
	s.wantStopUntilAccepted("the sink was deleted and recreated")
}

func (s *shop) wantStopUntilAccepted(cause string) {
	s.Helper()
	s.wantSaid(s.doctor(1), cause, "accept-gap -c "+outbox.id)
	last := fmt.Sprint(s.orders, "-0")
	if s.events(outbox)[last] != 0 || !s.acceptGaps() {
		s.Fatal("the outbox hasn't stopped at a gap")
	}
	if pass(30 * time.Second); s.events(outbox)[last] != 1 || s.acceptGaps() {
		s.Fatal("the outbox doesn't continue with a snapshot")
	}
}
