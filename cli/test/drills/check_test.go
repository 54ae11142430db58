package drills

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/client"
)

// differences compares a cluster with the model. The standby keeps its unsent writes until the operator chooses.
func (d *drill) differences(c *cluster) (err error) {
	for _, n := range d.names() {
		got, want := d.read(c, n), d.keys[n]
		if old, open := d.unsent[n]; open && c == d.standby && (d.needsChoice(n) || got.String() != want.String()) {
			want = old
		}
		if got.String() != want.String() {
			err = errors.Join(err, fmt.Errorf("%s in %s is %s, want %s", n, c, got, want))
		}
	}
	return err
}

// verify checks rules 1, 2 and 4 of the package comment. The primary must be right at once.
func (d *drill) verify() {
	d.Helper()
	d.must(errors.Join(d.differences(d.primary), d.otherUsers(d.primary), d.otherMaster(d.primary)))
	for _, c := range d.others(d.primary) {
		if c.alive() {
			d.await(2*time.Minute, func() error { return errors.Join(d.differences(c), d.otherUsers(c), d.otherMaster(c)) })
			d.must(errors.Join(d.differences(d.primary), d.otherUsers(d.primary)))
		}
	}
}

// await asks at growing intervals until there is no error.
func (d *drill) await(patience time.Duration, ask func() error) {
	d.Helper()
	began := time.Now()
	for err := ask(); err != nil; err = ask() {
		if time.Since(began) > patience {
			d.Fatalf("after %v: %v", patience, err)
		}
		pass(time.Second/4 + time.Since(began)/4)
	}
}

// verifyTidy checks rule 3. The last key expires, a cluster removes it within a minute, and an idle consumer's hold
// passes that removal after about ten seconds.
func (d *drill) verifyTidy() {
	d.Helper()
	d.await(4*shortLife+time.Minute+30*time.Second, func() (err error) {
		d.removeFenced()
		for _, c := range d.clusters() {
			for db := range d.databases {
				err = errors.Join(err, d.litter(c, database.Name("default", db)))
			}
		}
		return err
	})
	d.verify()
	d.verifyTopic()
}

func (d *drill) litter(c *cluster, namespace string) (err error) {
	peer := client.Dial([]string{c.GRPC})
	defer peer.Close()
	for _, p := range sure(peer.Partitions(d.ctx, namespace))(d) {
		log := peer.Logs(d.ctx, namespace, p)[0]
		d.must(log.Err)
		for id, consumer := range log.Consumers {
			if consumer.Position.Compare(log.Last) < 0 && consumer.Lag > 30*time.Second {
				err = errors.Join(err, fmt.Errorf("%s retains %v of log in %s", id, consumer.Lag, c))
			}
		}
		err = errors.Join(err, d.deadRows(c, namespace, p.Number))
	}
	return err
}

func (d *drill) deadRows(c *cluster, namespace string, partition uint32) (found error) {
	rows := sure(feed.OpenSnapshot(d.ctx, feed.SnapshotConfig{
		Nodes: []string{c.GRPC}, Namespace: namespace, Partition: partition, Tombstones: true, GiveUp: time.Minute,
	}))(d)
	defer rows.Close()
	for {
		some, _, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return found
		}
		for _, m := range sure(some, err)(d).Mutations {
			if m.Op == event.OpDel || m.Op == event.OpHDel || m.ExpireAt != 0 && m.ExpireAt < time.Now().UnixMilli() {
				found = errors.Join(found, fmt.Errorf("%s stores a tombstone or the expired key %q in %s: %s, expiry %d",
					c, m.Key, namespace, m.Op, m.ExpireAt))
			}
		}
	}
}
