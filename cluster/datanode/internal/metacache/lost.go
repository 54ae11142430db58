package metacache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// lostNamespace is a namespace that has data on this node but is unknown to metadata, or whose name
// now belongs to a namespace created later. Its folders and its log are kept, and not
// opened when the node starts.
type lostNamespace struct {
	admin.Remembered
	magic int64
	saved savedNamespace
}

// noteLost finds the lost namespaces, logs new ones, and keeps their saved settings.
func (k *Cache) noteLost(v *meta.View) {
	found, err := findLost(k.dir, v)
	if err != nil {
		k.logger.Error("can't look for partitions that metadata doesn't know", "err", err)
		return
	}
	known, before := map[string]savedNamespace{}, *k.lost.Load()
	for i := range found {
		l := &found[i]
		for _, from := range []map[string]savedNamespace{k.saved.Namespaces, k.saved.Lost} {
			if n, ok := from[l.Name]; ok && n.Settings.MagicCode == l.magic {
				known[l.Name], l.saved, l.Restorable = n, n, true
				l.MagicCode, l.Version, l.Placements = l.magic, n.Settings.Version, n.Placements
			}
		}
		if !slices.ContainsFunc(before, func(b lostNamespace) bool { return b.magic == l.magic }) {
			k.logger.Error("etcd doesn't know a namespace whose data is here: it was emptied, or restored from an older backup. The data is kept, but not opened when the "+
				"node starts, and the log can't free its part. zankv namespace restore brings the namespace back", "namespace", l.Name, "partitions", l.Partitions, "folder", k.dir)
		}
	}
	k.saved.Lost = known
	k.lost.Store(&found)
	if !slices.Equal(names(before), names(found)) {
		wakeup.Send(k.lostChanged)
	}
}

// findLost returns the namespaces whose partitions have folders here but aren't in a view.
func findLost(dir string, v *meta.View) ([]lostNamespace, error) {
	folders, err := datadir.PartitionFolders(dir)
	if err != nil {
		return nil, err
	}
	found := map[string]*lostNamespace{}
	for _, f := range folders {
		name := f.ID.Namespace
		if ns := v.Namespaces[name]; ns != nil && (ns.MagicCode == f.Magic || ns.Replaces(f.Magic)) ||
			v.Purged(f.Magic) != nil {
			continue
		}
		l := found[name]
		if l == nil {
			l = &lostNamespace{Remembered: admin.Remembered{Name: name}, magic: f.Magic}
			found[name] = l
		}
		l.Partitions = append(l.Partitions, f.ID.String())
	}
	all := make([]lostNamespace, 0, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, *found[name])
	}
	return all, nil
}

// lostNames returns the names of the lost namespaces. It waits until the store has been reached.
// lostChanged signals later changes.
func (k *Cache) lostNames(ctx context.Context) []string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for v := range k.Watch(ctx) {
		if !v.Saved {
			break
		}
	}
	select {
	case <-k.lostChanged:
	default:
	}
	return k.Lost()
}

// Lost returns the names of the namespaces that have data here but are unknown to metadata.
func (k *Cache) Lost() []string { return names(*k.lost.Load()) }

func names(all []lostNamespace) (names []string) {
	for i := range all {
		names = append(names, all[i].Name)
	}
	return names
}

// Routes adds the routes about lost namespaces.
func (k *Cache) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /namespaces/lost", k.lostNamespaces)
	mux.HandleFunc("POST /namespaces/lost/{namespace}", k.restoreNamespace)
}

// lostNamespaces answers GET /namespaces/lost.
func (k *Cache) lostNamespaces(w http.ResponseWriter, _ *http.Request) {
	nodeapi.Reply(w, *k.lost.Load())
}

// maxPlacements bounds the JSON of a namespace's placements.
const maxPlacements = 4 << 20

// restoreNamespace answers POST /namespaces/lost/{namespace}. It puts the namespace back into
// metadata with the settings saved on this node. The body may have the placements that other nodes
// remember, as a JSON array.
func (k *Cache) restoreNamespace(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("namespace")
	lost := *k.lost.Load()
	i := slices.IndexFunc(lost, func(l lostNamespace) bool { return l.Name == name })
	if i < 0 || !lost[i].Restorable {
		nodeapi.Refuse(w, http.StatusNotFound,
			fmt.Errorf("this node knows of no lost namespace %.80q that could be restored", name))
		return
	}
	saved := &lost[i].saved
	var others []meta.Placement
	err := nodeapi.ReadBody(w, req, maxPlacements, &others)
	if err == nil && len(others) != len(saved.Placements) {
		err = fmt.Errorf("%d placements for %d partitions", len(others), len(saved.Placements))
	}
	if err != nil && !errors.Is(err, io.EOF) {
		nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the request's body: %w", err))
		return
	}
	audit.Describe(req.Context(), map[string]any{"namespace": name, "placements": len(others)}, "")
	err = k.RestoreNamespace(req.Context(), saved.Settings, admin.Newest(saved.Placements, others))
	switch {
	case errors.Is(err, meta.ErrExists), errors.Is(err, meta.ErrStale):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		k.logger.Info("a lost namespace was restored", "namespace", name)
		nodeapi.Reply(w, map[string]any{"namespace": name, "partitions": saved.Settings.Partitions,
			"replicas": saved.Settings.Replicas})
	}
}
