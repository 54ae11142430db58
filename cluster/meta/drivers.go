package meta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrDeposed: the driver that wrote isn't the elected one any more. Its write changed nothing.
var ErrDeposed = errors.New("meta: another placement driver was elected")

// MaxRecord bounds a driver's record in bytes.
const MaxRecord = 1 << 20

// Driver describes a placement driver, as it registers itself. etcd stores it under these JSON
// names.
type Driver struct {
	// ID is host:port of the driver's HTTP API.
	ID            string `json:"ID"`
	BroadcastAddr string `json:"NodeIP"`
	Hostname      string `json:"Hostname,omitempty"`
	HTTPPort      int    `json:"HttpPort"`
	Version       string `json:"Version,omitempty"`
}

// DriversView is an immutable snapshot of the placement drivers and their records.
type DriversView struct {
	// Revision grows with every change. It is 0 before the first read.
	Revision int64
	// Drivers are the registered ones, ordered by id.
	Drivers []Driver
	// Leader is the id of the elected driver, or "".
	Leader string
	// Records is what elected drivers stored for their successors.
	Records map[string][]byte
	// Frozen means that the store can't be reached, so the view may be out of date.
	Frozen bool
}

// LeadingDriver returns the elected driver, or nil.
func (v *DriversView) LeadingDriver() *Driver {
	i := slices.IndexFunc(v.Drivers, func(d Driver) bool { return d.ID == v.Leader })
	if i < 0 {
		return nil
	}
	return &v.Drivers[i]
}

// Drivers registers placement drivers and elects one of them.
type Drivers interface {
	// View returns the last known content at once, without asking the store.
	View() *DriversView
	// Watch delivers views like Watcher.Watch.
	Watch(ctx context.Context) <-chan *DriversView
	// Stand registers a driver and lets it stand for election until the candidacy is closed. It
	// doesn't wait for the store. Registration and candidature recover by themselves after the store
	// was unreachable.
	Stand(d Driver) (Candidacy, error)
}

// Candidacy is one driver's registration and candidature.
type Candidacy interface {
	// Elected delivers an office each time the driver is elected. By then Drivers.View shows
	// everything that earlier offices recorded.
	Elected() <-chan Office
	// Close resigns and ends the registration, at once if the store can be reached before ctx ends.
	Close(ctx context.Context) error
}

// Office is the right of the elected driver to change the cluster. Each of its writes takes effect
// only while the driver is the elected one; otherwise it returns ErrDeposed.
type Office interface {
	Catalog
	// Record stores a value of at most MaxRecord bytes for this driver and its successors. nil
	// removes it.
	Record(ctx context.Context, name string, value []byte) error
	// Lost is closed when the office has ended. That may be a while after another driver was
	// elected.
	Lost() <-chan struct{}
}

// DriversPublisher delivers views of the drivers to watchers.
type DriversPublisher = Publication[DriversView]

// NewDriversPublisher returns a DriversPublisher that shows an empty view until the first one is
// published.
func NewDriversPublisher() *DriversPublisher {
	return NewPublication(&DriversView{Records: map[string][]byte{}}, func(v *DriversView) int64 { return v.Revision })
}

// NewDriversView returns a view of drivers in any order. It copies what later changes may touch.
func NewDriversView(revision int64, drivers []Driver, leader string, records map[string][]byte) *DriversView {
	drivers = slices.SortedFunc(slices.Values(drivers), func(a, b Driver) int { return cmp.Compare(a.ID, b.ID) })
	return &DriversView{Revision: revision, Drivers: drivers, Leader: leader, Records: maps.Clone(records)}
}

// ValidateRecord returns an error if a driver can't store the record.
func ValidateRecord(name string, value []byte) error {
	if name == "" || len(name) > MaxNamespaceName+10 {
		return fmt.Errorf("meta: name of a record has %d bytes: want 1 to %d", len(name), MaxNamespaceName+10)
	}
	if len(value) > MaxRecord {
		return fmt.Errorf("%w: record %s of %d bytes: want at most %d", ErrTooLarge, name, len(value), MaxRecord)
	}
	return nil
}
