package faults

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// Drivers returns the placement drivers as this client sees them.
func (c *EtcdClient) Drivers() meta.Drivers { return drivers{c.drivers, c} }

type drivers struct {
	*meta.DriversPublisher
	client *EtcdClient
}

func (d drivers) Stand(driver meta.Driver) (meta.Candidacy, error) {
	c := &candidacy{client: d.client, driver: driver, elected: make(chan meta.Office, 1)}
	d.client.etcd.change(func() {
		d.client.candidacies = append(d.client.candidacies, c)
		c.renewLocked()
	})
	return c, nil
}

// candidacy outlasts the store's candidacies, which end with a lease or a restore. Etcd.mu guards it.
type candidacy struct {
	client  *EtcdClient
	driver  meta.Driver
	elected chan meta.Office

	inner    meta.Candidacy // nil while the driver doesn't stand
	office   *office        // nil while it isn't elected
	renewed  time.Time
	leaseEnd time.Time
}

func (c *candidacy) Elected() <-chan meta.Office { return c.elected }

func (c *candidacy) Close(context.Context) error {
	client := c.client
	client.etcd.change(func() {
		client.candidacies = slices.DeleteFunc(client.candidacies, func(other *candidacy) bool { return other == c })
		if c.resignLocked(); client.reachesLocked() {
			c.withdrawLocked()
		}
	})
	return nil
}

func (c *candidacy) renewLocked() {
	if !c.client.reachesLocked() {
		if time.Since(c.renewed) >= leaseTTL {
			c.withdrawLocked()
		}
		return
	}
	if c.inner == nil {
		c.standLocked()
	}
	c.renewed, c.leaseEnd = time.Now(), time.Now().Add(leaseTTL)
}

func (c *candidacy) standLocked() {
	e := c.client.etcd
	c.inner, _ = e.mu.store.Drivers().Stand(c.driver) // fails only if the store is closed
	e.mu.candidacies = append(e.mu.candidacies, c)
}

// offerLocked passes an office on. The caller has brought the client's views up to date.
func (c *candidacy) offerLocked() {
	if c.inner == nil {
		return
	}
	select {
	case inner := <-c.inner.Elected():
		c.resignLocked()
		o := &office{client: c.client, inner: inner, lost: make(chan struct{})}
		o.catalog = func() (meta.Catalog, error) {
			inner, err := o.reach()
			return inner, cmp.Or(err, o.client.etcd.refusal())
		}
		c.office = o
		c.elected <- o
	default:
	}
}

// resignLocked ends the office, if there is one.
func (c *candidacy) resignLocked() {
	if c.office == nil {
		return
	}
	close(c.office.lost)
	c.office.inner, c.office = nil, nil
	select {
	case <-c.elected: // the driver hadn't taken it
	default:
	}
}

// withdrawLocked ends the office and the store's candidacy.
func (c *candidacy) withdrawLocked() {
	if c.resignLocked(); c.inner == nil {
		return
	}
	e := c.client.etcd
	_ = c.inner.Close(context.Background()) // returns no error
	c.inner = nil
	e.mu.candidacies = slices.DeleteFunc(e.mu.candidacies, func(other *candidacy) bool { return other == c })
}

type office struct {
	catalog
	client *EtcdClient
	lost   chan struct{}
	inner  meta.Office // under Etcd.mu; nil when the office has ended
}

func (o *office) reach() (meta.Office, error) {
	if _, err := o.client.reach(); err != nil {
		return nil, err
	}
	o.client.etcd.mu.Lock()
	defer o.client.etcd.mu.Unlock()
	if o.inner == nil {
		return nil, meta.ErrDeposed
	}
	return o.inner, nil
}

func (o *office) Lost() <-chan struct{} { return o.lost }

func (o *office) Record(ctx context.Context, name string, value []byte) error {
	inner, err := o.reach()
	if err != nil {
		return err
	}
	return inner.Record(ctx, name, value)
}
