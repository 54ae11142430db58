package tail

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// DatabasePlaces has the Places of each database of a namespace.
type DatabasePlaces struct {
	all  Places
	each map[int]Places // nil unless it is a list
}

// ParseDatabasePlaces is ParsePlaces for lists that may name partitions of further databases, such
// as "0=2-1041,db1/0=2-99".
func ParseDatabasePlaces(s string, check func(string) error) (p DatabasePlaces, err error) {
	if !strings.Contains(s, "=") {
		p.all, err = ParsePlaces(s, check)
		return p, err
	}
	lists := map[int][]string{}
	for pair := range strings.SplitSeq(s, ",") {
		if !strings.Contains(pair, "=") {
			return p, fmt.Errorf("%q: want PARTITION=POSITION, as in 0=2-1041,1=2-99,db1/0=2-7", pair)
		}
		number, pair, err := perpartition.CutDatabase(pair)
		if err != nil {
			return p, err
		}
		lists[number] = append(lists[number], pair)
	}
	p.each = map[int]Places{}
	for number, pairs := range lists {
		if p.each[number], err = ParsePlaces(strings.Join(pairs, ","), check); err != nil {
			return p, err
		}
	}
	return p, nil
}

// Of returns the places of a database. Number 0 is the namespace that the user named.
func (p DatabasePlaces) Of(number int) Places {
	if p.each != nil {
		return p.each[number]
	}
	return p.all
}

// Listed returns the databases that a list names, or nil if the places aren't a list.
func (p DatabasePlaces) Listed() []int { return slices.Sorted(maps.Keys(p.each)) }

// ByPartition returns a list's places in a database. A single place is returned for each of some partitions.
func (p DatabasePlaces) ByPartition(database int, numbers Numbers) map[uint32]string {
	if p.each != nil {
		return p.each[database].each
	}
	all := map[uint32]string{}
	for _, n := range numbers {
		all[n] = p.all.all
	}
	return all
}

// IsPosition reports whether the places are a single position, which is valid in one partition
// only.
func (p DatabasePlaces) IsPosition() bool { return changefeed.NamesPartitions(p.all.all) }

// Finder finds the partitions that a command line means. It is for one goroutine at a time.
type Finder struct {
	Cluster   *client.Cluster
	Namespace string
	// Numbers are partitions of Namespace. If there are any, further databases are left out.
	Numbers     Numbers
	From, Until DatabasePlaces
	// Alone leaves out further databases, because the user has chosen.
	Alone bool
	// Databases, unless it is nil, has the numbers of the only databases to print. It needs Alone.
	Databases []int
	// Follow and Snapshot are the options of these names. With Patient, First returns Numbers even
	// if no node answers, so that their readers wait for one.
	Follow, Snapshot, Patient bool

	found map[int]bool // by the database's number
}

// Grows reports whether databases that are first used later belong to the output. A follower whose
// ends are a list gets only the databases in the list, because it would never end in the others.
func (f *Finder) Grows() bool {
	return f.Numbers == nil && !f.Alone && !(f.Follow && f.Until.each != nil)
}

func (f *Finder) wants(number int) bool {
	_, listed := f.Until.each[number]
	return f.Grows() || f.Numbers == nil && !f.Alone && listed
}

// First returns the partitions that exist, and the names of databases that the user may miss.
func (f *Finder) First(ctx context.Context) (all []Partition, leftOut []string, err error) {
	further, err := f.Cluster.FurtherDatabases(ctx, f.Namespace)
	if err != nil && !(f.Patient && f.Numbers != nil) {
		return nil, nil, err
	}
	names := map[int]string{0: f.Namespace}
	for _, d := range further {
		if f.wants(d.Number) {
			names[d.Number] = d.Name
		} else if !f.Alone {
			leftOut = append(leftOut, d.Name)
		}
	}
	if f.Databases != nil {
		names = map[int]string{}
		for _, number := range f.Databases {
			names[number] = database.Name(f.Namespace, number)
		}
	}
	for _, listed := range []map[int]Places{f.From.each, f.Until.each} {
		for number := range listed {
			if names[number] == "" {
				return nil, nil, failure.New(failure.NotFound, "check --from, --until, --partition and --database",
					"tail: db%d isn't among the databases of %s that are printed", number, f.Namespace)
			}
		}
	}
	f.found = map[int]bool{}
	for _, number := range slices.Sorted(maps.Keys(names)) {
		numbers := f.Numbers
		if numbers == nil {
			if numbers, err = f.numbers(ctx, names[number], false); err != nil {
				return nil, nil, err
			}
		}
		partitions, err := f.place(names[number], number, numbers, f.From.Of(number))
		if err != nil {
			return nil, nil, err
		}
		for _, p := range partitions {
			p.Snapshot = f.Snapshot
			all = append(all, p)
		}
	}
	return all, leftOut, nil
}

// More returns the partitions of databases that are new since the last call or First. They begin
// with their first write, unless From is a time. After an error it returns those found before it.
func (f *Finder) More(ctx context.Context) (all []Partition, err error) {
	further, err := f.Cluster.FurtherDatabases(ctx, f.Namespace)
	if err != nil {
		return nil, err
	}
	for _, d := range further {
		if f.found[d.Number] {
			continue
		}
		numbers, err := f.numbers(ctx, d.Name, true)
		if err != nil {
			return all, err
		}
		from := f.From.Of(d.Number)
		if _, err := time.Parse(time.RFC3339Nano, from.all); err != nil {
			from = Places{all: changefeed.FromFirstWrite}
		}
		partitions, err := f.place(d.Name, d.Number, numbers, from)
		if err != nil {
			return all, err
		}
		all = append(all, partitions...)
	}
	return all, nil
}

// A new database is asked this often and this long whether its partitions have leaders.
const (
	readyEvery  = 200 * time.Millisecond
	readyWithin = 20 * time.Second
)

// numbers returns a namespace's partitions. If it is new, numbers waits for their leaders, because
// a reader gives up while the replicas don't exist yet.
func (f *Finder) numbers(ctx context.Context, namespace string, isNew bool) (numbers Numbers, err error) {
	partitions, err := f.Cluster.Partitions(ctx, namespace)
	leaderless := func(p feed.Partition) bool { return p.Leader == "" }
	end := time.Now().Add(readyWithin)
	for isNew && slices.ContainsFunc(partitions, leaderless) && time.Now().Before(end) {
		if err := wait.For(ctx, readyEvery); err != nil {
			return nil, err
		}
		partitions, err = f.Cluster.Partitions(ctx, namespace)
	}
	for _, p := range partitions {
		numbers = append(numbers, p.Number)
	}
	return numbers, err
}

// place returns the partitions of a database with their places, and notes that it was found.
func (f *Finder) place(namespace string, number int, numbers Numbers, from Places) ([]Partition, error) {
	until := f.Until.Of(number)
	if err := Fits(numbers, f.From.Of(number), until); err != nil {
		return nil, failure.Misuse(fmt.Errorf("tail: %w", err))
	}
	all, err := Place(numbers, from, until)
	for i := range all {
		all[i].Namespace = namespace
	}
	f.found[number] = err == nil
	return all, err
}
