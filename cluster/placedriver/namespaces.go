package placedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

const (
	// createWithin bounds the wait for enough data nodes.
	createWithin = 3 * time.Second
	// defaultGrace is how long the data of a deleted namespace is kept if the request doesn't say.
	defaultGrace = 24 * time.Hour
)

// officeStore is an admin.Store whose writes fail once the driver is deposed.
type officeStore struct {
	meta.Catalog
	meta.Watcher
}

// createNamespace answers POST /cluster/namespace/create. The parameters are those of
// meta.Options.
func (l *leader) createNamespace(r *http.Request) (any, error) {
	ns := meta.DefaultNamespace()
	if err := setOptions(r, &ns, false); err != nil {
		return nil, err
	}
	if !r.Form.Has("partition_hash") {
		ns.ImplyHash()
	}
	ns.Name = r.FormValue("namespace")
	store := officeStore{l.office, l.opts.Meta}
	created, err := admin.CreateNamespace(r.Context(), store, admin.CreateOptions{
		Namespace: ns, Wait: createWithin, ImplyStandalone: !r.Form.Has(meta.SharedStandalone),
	})
	if err != nil {
		return nil, err
	}
	return showNamespace(&created), nil
}

// updateNamespace answers POST /cluster/namespace/meta/update.
func (l *leader) updateNamespace(r *http.Request) (any, error) {
	return l.changeNamespace(r, func(ns *meta.Namespace) error { return setOptions(r, ns, true) })
}

// deleteNamespace answers DELETE and POST /cluster/namespace/delete?namespace=NS[&grace=TIME].
// Clients are refused from then on. The data goes when the grace time is over. A second request
// changes that time.
func (l *leader) deleteNamespace(r *http.Request) (any, error) {
	if p := r.FormValue("partition"); p != "" && p != "**" {
		return nil, refuse(http.StatusBadRequest, "partition %.40q: only a whole namespace can be deleted: leave the parameter out, or give **", p)
	}
	grace := defaultGrace
	if text := r.FormValue("grace"); text != "" {
		var err error
		if grace, err = parseGrace(text); err != nil {
			return nil, refuse(http.StatusBadRequest, "parameter grace: got %.40q, want seconds, or a duration as in 24h", text)
		}
	}
	return l.changeNamespace(r, func(ns *meta.Namespace) error { return ns.Delete(time.Now(), grace) })
}

func parseGrace(text string) (time.Duration, error) {
	if seconds, err := strconv.ParseInt(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	return duration.Parse(text)
}

// undeleteNamespace answers POST /cluster/namespace/undelete?namespace=NS.
func (l *leader) undeleteNamespace(r *http.Request) (any, error) {
	return l.changeNamespace(r, (*meta.Namespace).Undelete)
}

func (l *leader) changeNamespace(r *http.Request, change func(*meta.Namespace) error) (any, error) {
	name := r.FormValue("namespace")
	if err := meta.ValidateNamespaceName(name); err != nil {
		return nil, refuse(http.StatusBadRequest, "parameter namespace: %v", err)
	}
	changed, err := admin.Configure(r.Context(), officeStore{l.office, l.opts.Meta}, name, change)
	if err != nil {
		return nil, err
	}
	l.awaitView(r.Context(), &changed)
	l.again()
	return showNamespace(&changed), nil
}

// viewWithin bounds the wait until this driver sees its own change.
const viewWithin = 2 * time.Second

// awaitView waits until the driver's answers show a change. It gives up if there was another one.
func (l *leader) awaitView(ctx context.Context, changed *meta.Namespace) {
	ctx, cancel := context.WithTimeout(ctx, viewWithin)
	defer cancel()
	for v := range l.opts.Meta.Watch(ctx) {
		if ns := v.Namespaces[changed.Name]; ns == nil || reflect.DeepEqual(&ns.Namespace, changed) {
			return
		}
	}
}

// setOptions sets the settings that the request's parameters name. It refuses unknown parameters,
// and with update those of settings that can't change.
func setOptions(r *http.Request, ns *meta.Namespace, update bool) error {
	if err := r.ParseForm(); err != nil {
		return refuse(http.StatusBadRequest, "parameters: %v", err)
	}
	for name, values := range r.Form {
		o := meta.FindOption(name)
		switch {
		case name == "namespace":
			continue
		case o == nil:
			return refuse(http.StatusBadRequest, "unknown parameter %.40q", name)
		case update && o.Fixed != "":
			return refuse(http.StatusBadRequest, "%s can't change after the namespace was created: %s", name, o.Fixed)
		}
		if err := o.Set(ns, values[0]); err != nil {
			return refuse(http.StatusBadRequest, "parameter %s: %v", name, err)
		}
	}
	return nil
}

// options returns a namespace's settings, except the password.
func options(ns *meta.Namespace) map[string]any {
	all := map[string]any{}
	for i := range meta.Options {
		if o := &meta.Options[i]; o.Name != "password" {
			all[o.Name] = o.Value(ns)
		}
	}
	return all
}

func option(ns *meta.NamespaceView, name string) any {
	return meta.FindOption(name).Value(&ns.Namespace)
}

// showNamespace returns the answer to a change of a namespace.
func showNamespace(ns *meta.Namespace) any {
	all := options(ns)
	all["namespace"] = ns.Name
	if ns.Deleted() {
		all["deleted"], all["kept_until"] = true, time.Unix(0, ns.Deletion.Until).UTC().Format(time.RFC3339)
	}
	return all
}

// purge removes the deleted namespaces whose grace time is over.
func (l *leader) purge(s *survey) error {
	var errs []error
	for name, ns := range s.view.Namespaces {
		if !ns.Deleted() || time.Now().UnixNano() < ns.Deletion.Until {
			continue
		}
		switch err := l.office.PurgeNamespace(l.ctx, name, time.Now()); {
		case err == nil:
			l.opts.Logger.Info("a deleted namespace's grace time is over: the data nodes delete its data", "namespace", name)
			errs = append(errs, l.dropOrders(ns))
		case !errors.Is(err, meta.ErrStale) && !errors.Is(err, meta.ErrNotFound): // else it was brought back, or purged
			errs = append(errs, fmt.Errorf("namespace %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// dropOrders removes the settings of a purged namespace's partitions, whose names may be used again.
func (l *leader) dropOrders(ns *meta.NamespaceView) error {
	return l.change(func(s *settings) error {
		for i := range ns.Partitions {
			name := ns.Partitions[i].Placement.Partition.String()
			delete(s.Held, name)
			delete(s.Rebuild, name)
		}
		return nil
	})
}

// purges returns the purged namespaces of which nodes still have data.
func (s *situation) purges() (all []PurgeHealth) {
	for magic := range s.view.Purges {
		order := s.view.Purged(magic)
		if order == nil {
			continue
		}
		one := PurgeHealth{Name: order.Name, Nodes: []meta.NodeID{}, Away: []meta.NodeID{}}
		for _, id := range order.Nodes {
			if n := s.view.Nodes[id]; n != nil && n.Live {
				one.Nodes = append(one.Nodes, id)
			} else {
				one.Away = append(one.Away, id)
			}
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b PurgeHealth) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
