package etcdmeta

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

func (l layout) ordinaryDrivers() string { return l.prefix + "PDInfo/" }
func (l layout) drivers() string {
	if l.role == "" {
		return l.ordinaryDrivers()
	}
	return l.prefix + "PDLearners/" + l.role + "/"
}
func (l layout) driver(id string) string      { return l.drivers() + "PDNodes/Node-" + id }
func (l layout) leadingDriver() string        { return l.drivers() + "PDLeaderSession" }
func (l layout) driverRecord(n string) string { return l.drivers() + "Records/" + n }

// driverPresence is the value of a driver's keys. Instance tells processes with the same id apart.
type driverPresence struct {
	meta.Driver
	Instance string `json:"Instance"`
}

// Drivers is a cluster's meta.Drivers in etcd. See Store.Drivers.
type Drivers struct {
	*meta.DriversPublisher
	store *Store
	shift atomic.Int64 // the follower's
}

var _ meta.Drivers = (*Drivers)(nil)

// Drivers returns the cluster's placement drivers. All calls return the same value, and the first
// one starts to follow the drivers. If the store is closed, a leading driver keeps its office in
// etcd until its lease ends.
func (s *Store) Drivers() *Drivers {
	s.driversOnce.Do(func() {
		s.drivers = &Drivers{DriversPublisher: meta.NewDriversPublisher(), store: s}
		f := &follower{
			Store: s, what: "placement drivers", from: s.keys.drivers(), to: clientv3.GetPrefixRangeEnd(s.keys.drivers()),
			picture: &driversPicture{keys: s.keys, publish: s.drivers.Publish, shift: &s.drivers.shift},
		}
		s.wg.Go(f.follow)
	})
	if s.drivers == nil { // the store was closed before the first call
		closed := &Drivers{DriversPublisher: meta.NewDriversPublisher(), store: s}
		closed.DriversPublisher.Close()
		return closed
	}
	return s.drivers
}

// driversPicture keeps a meta.DriversView in step with etcd.
type driversPicture struct {
	keys    layout
	publish func(*meta.DriversView)
	shift   *atomic.Int64
	present map[string]meta.Driver // by key
	records map[string][]byte
	leader  string
}

func (p *driversPicture) reset() {
	p.present, p.records, p.leader = map[string]meta.Driver{}, map[string][]byte{}, ""
}

func (p *driversPicture) pressing() bool { return true }

func (p *driversPicture) show(at moment) {
	p.shift.Store(at.shown - at.revision)
	v := meta.NewDriversView(at.shown, slices.Collect(maps.Values(p.present)), p.leader, p.records)
	v.Frozen = at.frozen
	p.publish(v)
}

func (p *driversPicture) apply(c change) error {
	if name, ok := strings.CutPrefix(c.key, p.keys.driverRecord("")); ok {
		if c.value == nil {
			delete(p.records, name)
		} else {
			p.records[name] = c.value
		}
		return nil
	}
	leads := c.key == p.keys.leadingDriver()
	if !leads && !strings.HasPrefix(c.key, p.keys.driver("")) {
		return nil
	}
	var d driverPresence
	if c.value != nil {
		if err := json.Unmarshal(c.value, &d); err != nil {
			return fmt.Errorf("%w: key %s at revision %d: %w", meta.ErrCorrupt, c.key, c.revision, err)
		}
	}
	switch {
	case leads:
		p.leader = d.ID
	case c.value == nil:
		delete(p.present, c.key)
	default:
		p.present[c.key] = d.Driver
	}
	return nil
}

// office is the right of an elected driver to write.
type office struct {
	catalog
	lost chan struct{}
}

var _ meta.Office = (*office)(nil)

// Lost implements meta.Office.
func (o *office) Lost() <-chan struct{} { return o.lost }

// Record implements meta.Office.
func (o *office) Record(ctx context.Context, name string, value []byte) error {
	if err := meta.ValidateRecord(name, value); err != nil {
		return err
	}
	key := o.keys.driverRecord(name)
	op := clientv3.OpPut(key, string(value))
	if value == nil {
		op = clientv3.OpDelete(key)
	}
	_, err := o.txn(ctx, "record "+name, nil, []clientv3.Op{op})
	return err
}
