package etcdmeta

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// candidacy is a driver's registration and candidature, under one lease. The goroutine of run owns
// the fields in the second group.
type candidacy struct {
	drivers *Drivers
	driver  meta.Driver
	value   string // of the driver's keys; unique to this candidacy
	log     *slog.Logger
	elected chan meta.Office
	cancel  context.CancelFunc
	done    chan struct{}

	lease clientv3.LeaseID // 0: none
	// until is when the lease may end, by this process's clock. See lease.
	until  time.Time
	office *office // nil: this driver isn't the elected one
	// offered says that office was delivered.
	offered bool
	trouble bool
}

// Stand implements meta.Drivers.
func (d *Drivers) Stand(driver meta.Driver) (meta.Candidacy, error) {
	if driver.ID == "" || driver.BroadcastAddr == "" || driver.HTTPPort == 0 {
		return nil, fmt.Errorf("etcdmeta: placement driver %+v: want an id, an address and a port", driver)
	}
	c := &candidacy{
		drivers: d, driver: driver, value: encode(driverPresence{Driver: driver, Instance: rand.Text()}),
		log: d.store.log.With("driver", driver.ID), elected: make(chan meta.Office, 1), done: make(chan struct{}),
	}
	var life context.Context
	life, c.cancel = context.WithCancel(d.store.ctx)
	d.store.wg.Go(func() { c.run(life) })
	return c, nil
}

// Elected implements meta.Candidacy.
func (c *candidacy) Elected() <-chan meta.Office { return c.elected }

// Close implements meta.Candidacy.
func (c *candidacy) Close(ctx context.Context) error {
	c.cancel()
	<-c.done
	s := c.drivers.store
	if c.lease == 0 || s.ctx.Err() != nil {
		return nil
	}
	return s.revoke(ctx, "end candidacy of "+c.driver.ID, c.lease)
}

// run renews the lease and takes part in elections until life ends. It holds an election as soon as
// the view shows that no driver leads.
func (c *candidacy) run(life context.Context) {
	defer close(c.done)
	defer c.end("")
	every := c.drivers.store.opts.LeaseTTL / 3
	timer := time.NewTimer(0)
	defer timer.Stop()
	views := c.drivers.Watch(life)
	for {
		select {
		case <-life.Done():
			return
		case v, open := <-views:
			if !open {
				return
			}
			c.offer()
			if leads := v.Leader == c.driver.ID; v.Leader != "" && leads == (c.office != nil) {
				continue
			}
		case <-timer.C:
		}
		c.report(life, c.renew(life))
		next := every
		if c.office != nil {
			next = min(every, time.Until(c.until))
		}
		timer.Reset(max(next, 0))
	}
}

func (c *candidacy) report(life context.Context, err error) {
	switch {
	case life.Err() != nil || (err != nil) == c.trouble:
		return
	case err != nil:
		c.log.Warn("this placement driver can't take part in elections; retrying", "err", err)
	default:
		c.log.Info("this placement driver takes part in elections again")
	}
	c.trouble = err != nil
}

// renew renews the lease, or requests one, and then stands for election. It ends the office when
// the lease may have ended.
func (c *candidacy) renew(life context.Context) error {
	s := c.drivers.store
	if c.office != nil {
		if time.Until(c.until) <= 0 {
			c.end("etcd didn't answer in time")
		} else {
			var cancel context.CancelFunc
			life, cancel = context.WithDeadline(life, c.until)
			defer cancel()
		}
	}
	sent := time.Now()
	if c.lease != 0 {
		if err := c.keepAlive(life); err != nil {
			return err
		}
	}
	if c.lease == 0 {
		id, err := s.grant(life, s.opts.LeaseTTL)
		if err != nil {
			return err
		}
		c.lease = id
	}
	c.until = sent.Add(s.opts.LeaseTTL * 9 / 10)
	return c.stand(life)
}

// keepAlive renews the lease. It sets the lease to 0 if etcd has ended it.
func (c *candidacy) keepAlive(ctx context.Context) error {
	err := c.drivers.store.keepAlive(ctx, c.lease)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		c.lease = 0
		c.end("etcd ended the lease")
		return nil
	}
	return err
}

// stand takes the office if it is free, and makes sure that the driver is registered. If the answer
// to an earlier attempt was lost, it finds the office taken by this candidacy.
func (c *candidacy) stand(ctx context.Context) error {
	s := c.drivers.store
	leader, presence := s.keys.leadingDriver(), s.keys.driver(c.driver.ID)
	put := func(key string) clientv3.Op { return clientv3.OpPut(key, c.value, clientv3.WithLease(c.lease)) }
	r, err := s.txn(ctx, "stand for election", []clientv3.Cmp{clientv3.Compare(clientv3.Version(leader), "=", 0)},
		[]clientv3.Op{put(leader), put(presence)}, []clientv3.Op{clientv3.OpGet(leader), clientv3.OpGet(presence)})
	if err != nil {
		return err
	}
	if r.Succeeded {
		c.begin(r.Header.Revision)
		return nil
	}
	if kv := r.Responses[0].GetResponseRange().Kvs[0]; string(kv.Value) == c.value {
		c.begin(kv.ModRevision)
	} else {
		c.end("another driver was elected")
	}
	if kvs := r.Responses[1].GetResponseRange().Kvs; len(kvs) == 0 || string(kvs[0].Value) != c.value {
		_, err = s.txn(ctx, "register driver "+c.driver.ID, nil, []clientv3.Op{put(presence)}, nil)
	}
	return err
}

// begin takes over the office of an election.
func (c *candidacy) begin(revision int64) {
	if c.office != nil && c.office.catalog.office == revision {
		return
	}
	c.end("this driver was elected again")
	c.office, c.offered = &office{catalog: catalog{Store: c.drivers.store, office: revision}, lost: make(chan struct{})}, false
	c.log.Info("this placement driver was elected", "revision", revision)
	c.offer()
}

// offer delivers the office as soon as the view contains everything from before the election.
func (c *candidacy) offer() {
	if c.office == nil || c.offered || c.drivers.View().Revision-c.drivers.shift.Load() < c.office.catalog.office {
		return
	}
	select {
	case <-c.elected: // an office that ended before anybody took it
	default:
	}
	c.elected <- c.office
	c.offered = true
}

// end ends the office, if there is one.
func (c *candidacy) end(why string) {
	if c.office == nil {
		return
	}
	close(c.office.lost)
	c.office = nil
	if why != "" {
		c.log.Warn("this placement driver leads no more", "reason", why)
	}
}
