package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
)

// outboxEvents counts the lines that have each entry id. A snapshot counts only at the topic's start, or after a gap.
func (d *drill) outboxEvents() map[string]int {
	t := sure(kafka.OpenTopic(d.ctx, sure(kafka.ParseURI(d.topic+outbox.id))(d), "", ""))(d)
	defer t.Close()
	events := map[string]int{}
	for n, ends := range sure(t.Ends(d.ctx))(d) {
		r := t.Reader(uint32(n), ends.First, ends.End)
		for first := true; ; first = false {
			m, err := r.Next(d.ctx)
			if errors.Is(err, io.EOF) {
				break
			}
			if sure(m, err)(d).Kind == message.SnapshotBegin && !first && !d.outboxGap {
				d.Fatalf("the outbox has a snapshot, and no gap: %s", m.Value)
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

// verifyOutbox checks rule 13.
func (d *drill) verifyOutbox() {
	d.await(2*time.Minute, func() (err error) {
		d.acceptGaps()
		events := d.outboxEvents()
		for _, n := range d.names() {
			for _, id := range d.keys[n].items {
				if n.db == 0 && n.table() == "orders" && events[id] == 0 {
					err = errors.Join(err, fmt.Errorf("order %s of %s has no event", id, n))
				}
			}
		}
		return err
	})
}

// acceptGaps accepts those of the primary's topics, and reports whether the outbox had one.
func (d *drill) acceptGaps() (ofOutbox bool) {
	for _, t := range topics {
		said := d.run("zankv-cdc changefeed accept-gap --no-confirm -c "+t.id+" --nodes "+d.primary.GRPC, 0, 4).String()
		ofOutbox = ofOutbox || t == outbox && strings.Contains(said, "accepted:")
	}
	d.outboxGap = d.outboxGap || ofOutbox
	return ofOutbox
}

// shop has the tutorial's outbox, whose streams keep one entry. Its orders are numbered from 1.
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
	s.await(2*time.Minute, func() (err error) {
		events := s.outboxEvents()
		for order := 1; order <= s.orders; order++ {
			if n := events[fmt.Sprint(order, "-0")]; n != 1 {
				err = errors.Join(err, fmt.Errorf("order %d has %d events", order, n))
			}
		}
		return err
	})
	s.run("zankv-cdc verify " + s.topic + outbox.id)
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
	d.run(failover + " --changefeeds")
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
	d.wantSaid(d.run(failover+" --changefeeds", 7).String(), "before the start of this cluster's log")
	s.wantStopUntilAccepted("before the start of this cluster's log")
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
	if s.outboxEvents()[last] != 0 || !s.acceptGaps() {
		s.Fatal("the outbox hasn't stopped at a gap")
	}
	if pass(30 * time.Second); s.outboxEvents()[last] != 1 || s.acceptGaps() {
		s.Fatal("the outbox doesn't continue with a snapshot")
	}
}
