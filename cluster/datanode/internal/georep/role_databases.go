package georep

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// A database has the role of its namespace, its home. Two orders make sure of that:
//
//   - A database exists in metadata before its nodes ask for the home's role, and its partitions admit
//     no write before they have the answer. The creating node has no part in this, so it may die.
//   - A switch changes the home first. Then it looks for databases again, and changes those it missed.
//
// So either a database is told the new role, or the switch finds it. A partition takes the home's
// role only if it never had a switch, and a switch waits for that step. So the switch wins.

// metaWait bounds the time in which a switch asks the metadata store for databases.
const metaWait = 2 * time.Second

// missedDatabases returns the partitions of the databases that came too late for a request. asked are
// the partitions that have given the replies, in order.
//
// This node's view may be behind. So a switch asks the metadata store. A switch must also work without
// that store, and then relies on the views of the homes' leaders.
func (l *leaders) missedDatabases(ctx context.Context, asked []meta.PartitionID, replies []answer, switches bool,
) (missed []meta.PartitionID) {
	partitions, told := map[string]int{}, map[string]uint16{}
	for i, id := range asked {
		partitions[id.Namespace]++
		told[id.Namespace] |= replies[i].Databases
	}
	ctx, cancel := context.WithTimeout(ctx, metaWait)
	defer cancel()
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(RolesAtOnce)
	view := l.meta.View()
	for home, count := range partitions {
		if ns := view.Namespaces[home]; ns == nil || ns.Database != 0 {
			continue
		}
		known := told[home] | metacache.DatabasesOf(view, home)
		for number := 1; number < database.Count; number++ {
			name := database.Name(home, number)
			if partitions[name] > 0 {
				continue
			}
			group.Go(func() error {
				exists := known&(1<<number) != 0
				if !exists && switches {
					stored, err := metacache.StoredNamespace(ctx, l.meta, name)
					exists = err == nil && stored.Database == number
				}
				mu.Lock()
				defer mu.Unlock()
				for i := 0; exists && i < count; i++ {
					missed = append(missed, meta.PartitionID{Namespace: name, Number: i})
				}
				return nil
			})
		}
	}
	_ = group.Wait() // none fails
	slices.SortFunc(missed, meta.PartitionID.Compare)
	return missed
}

// OfHome returns a namespace's current role, as the first of its partitions that answers has it. The
// partitions differ only before a switch is complete, and that switch covers the databases too.
func (s *Roles) OfHome(ctx context.Context, name string) (partition.HomeRole, error) {
	h, err := s.askHome(ctx, name)
	return h.role, err
}

// inheritance is the role of a home, as a database gets it.
type inheritance struct {
	role  partition.HomeRole
	order primacy.Order
}

func (s *Roles) askHome(ctx context.Context, name string) (inheritance, error) {
	for number := 0; ; number++ {
		ns := s.meta.View().Namespaces[name]
		if ns == nil {
			return inheritance{role: partition.HomeUnswitched}, nil
		}
		id := meta.PartitionID{Namespace: name, Number: number % len(ns.Partitions)}
		try, cancel := context.WithTimeout(ctx, nodeapi.PeerTimeout)
		got, err := s.askOnce(try, id, request{Whole: true})
		cancel()
		switch {
		case err != nil:
			if wait.For(ctx, rolePause) != nil {
				return inheritance{}, err
			}
		case got.SyncerWriteOnly:
			return inheritance{partition.HomeClosed, got.Order}, nil
		case got.Position != "":
			return inheritance{partition.HomeOpen, got.Order}, nil
		default:
			return inheritance{role: partition.HomeUnswitched}, nil
		}
	}
}

// HomeRole returns partition.Options.HomeRole for a namespace.
func (s *Roles) HomeRole(ns *meta.Namespace) func() partition.HomeRole {
	if ns.Database == 0 {
		return nil
	}
	magic := ns.MagicCode
	return func() partition.HomeRole { return s.inherited(magic).role }
}

// HomeOrder returns partition.Options.HomeOrder for a namespace.
func (s *Roles) HomeOrder(ns *meta.Namespace) func() primacy.Order {
	magic := ns.MagicCode
	return func() primacy.Order { return s.inherited(magic).order }
}

func (s *Roles) inherited(magic int64) inheritance {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.homes[magic]
}

// Inherit asks once for the home's role of each database, until ctx ends. The answer may grow old,
// because every later switch covers the database.
func (s *Roles) Inherit(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	for view := range s.meta.Watch(ctx) {
		s.mu.Lock()
		maps.DeleteFunc(s.mu.homes, func(magic int64, _ inheritance) bool { return view.Purged(magic) != nil })
		for _, ns := range view.Namespaces {
			if _, asked := s.mu.homes[ns.MagicCode]; ns.Database != 0 && !asked {
				s.mu.homes[ns.MagicCode] = inheritance{}
				asking.Go(func() { s.inheritFor(ctx, &ns.Namespace) })
			}
		}
		s.mu.Unlock()
	}
	return nil
}

func (s *Roles) inheritFor(ctx context.Context, db *meta.Namespace) {
	role, err := s.askHome(ctx, database.Home(db.Name, db.Database))
	if err != nil {
		return // the node stops
	}
	s.mu.Lock()
	s.mu.homes[db.MagicCode] = role
	s.mu.Unlock()
	if ns := s.table.Lookup(db.Name); ns != nil {
		for i := range ns.Replicas {
			if r := ns.Replicas[i].Load(); r != nil {
				r.NoteHomeRole()
			}
		}
	}
}
