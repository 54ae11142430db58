package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// CreateDatabase creates a database of the namespace home, with its settings, and returns when it is ready.
// Others may do the same at the same time.
func CreateDatabase(ctx context.Context, s Store, home meta.Namespace, number int) error {
	if home.Deleted() {
		return errors.New(home.WhyDeleted())
	}
	ns := home
	ns.Users, ns.Stamps, ns.Forgotten = nil, nil, 0
	ns.Name, ns.Database, ns.Tags = database.Name(home.Name, number), number, maps.Clone(home.Tags)
	ns.Edits, ns.LocalStamps, ns.Backups, ns.Restores = nil, nil, meta.BackupWatch{}, nil
	ns.Growing, ns.Growths = meta.Growing{}, nil
	_, err := CreateNamespace(ctx, s, CreateOptions{Namespace: ns})
	// ErrStale: another creation was faster
	if err != nil && !errors.Is(err, meta.ErrExists) && !errors.Is(err, meta.ErrStale) {
		return err
	}
	if err := WaitReady(ctx, s, ns.Name); err != nil {
		return err
	}
	if stored := s.View().Namespaces[ns.Name]; stored == nil || stored.Database != number {
		return fmt.Errorf("namespace %s: %w: it is no database of %s", ns.Name, meta.ErrExists, home.Name)
	}
	return nil
}

var errNoDatabase = errors.New("the namespace is no database of another one")

// Update applies a change to a namespace, as Catalog.Update does, and then to each of its databases, because
// clients take them for one server. It hashes a password as Hasher does, and returns the namespace itself.
func Update(ctx context.Context, s meta.Catalog, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	change = Hasher{}.After(change)
	changed, err := s.Update(ctx, name, change)
	if err != nil || changed.Database != 0 {
		return changed, err
	}
	for number := 1; number < database.Count; number++ {
		_, err := s.Update(ctx, database.Name(name, number), func(ns *meta.Namespace) error {
			if ns.Database != number {
				return errNoDatabase
			}
			return change(ns)
		})
		// ErrStale: the change doesn't apply to this database, such as Undelete to one that wasn't deleted
		if err != nil && !errors.Is(err, meta.ErrNotFound) && !errors.Is(err, errNoDatabase) && !errors.Is(err, meta.ErrStale) {
			return changed, fmt.Errorf("database %d of namespace %s: %w", number, name, err)
		}
	}
	return changed, nil
}
