package metacache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
)

type savedView struct {
	Cluster    string                    `json:"cluster_id"`
	Revision   int64                     `json:"revision"`
	Namespaces map[string]savedNamespace `json:"namespaces"`
	Nodes      []meta.Node               `json:"nodes"`
	// Lost holds the namespaces that have data in this folder but are unknown to metadata.
	Lost map[string]savedNamespace `json:"lost,omitempty"`
	TLS  secure.Modes              `json:"tls,omitzero"`
}

type savedNamespace struct {
	Settings meta.Namespace `json:"namespace"`
	// Placements and Leaders are indexed by partition.
	Placements []meta.Placement `json:"placements"`
	Leaders    []meta.Leader    `json:"leaders"`
}

const (
	// Patience is how long a starting node waits for metadata before it uses the saved view.
	Patience = 2 * time.Second
	// saveLeadersEvery is how often changed leaders are saved. They are hints, and change more
	// often than the rest.
	saveLeadersEvery = time.Minute
)

// Cache is a meta.Store that saves its latest view on disk. It publishes the store's views,
// without what is older than its own knowledge (newest.go). If the store has none after Patience,
// it publishes the saved view until then.
type Cache struct {
	meta.Store
	Announcer Announcer
	views     *meta.Publisher
	dir       string
	logger    *slog.Logger
	lost      atomic.Pointer[[]lostNamespace]
	// lostChanged signals a change of lost. It has room for one signal.
	lostChanged chan struct{}
	// behind holds the corrections that the store needs, by namespace. fellBehind signals that there are
	// some. It has room for one signal.
	behind     atomic.Pointer[map[string]correction]
	fellBehind chan struct{}
	// OnFirst is called with the store's first view, before that is saved.
	OnFirst func(*meta.View)
	// Audit gets the edits that the node sees for the first time. It may be nil.
	Audit *audit.Log
	// tls holds the newest modes of TLS, from the start on (tls.go). FirstTLS is the configured one.
	tls      atomic.Pointer[secure.Modes]
	FirstTLS secure.Mode

	// The goroutine of Run owns the fields below.
	memory recollection
	saved  savedView
	shown  *meta.View // the latest view with the store's content; nil before the first
	dirty  bool       // shown isn't saved yet
}

// Open reads the saved view from a data directory. Set OnFirst, Audit and FirstTLS before Run.
func Open(store meta.Store, self meta.NodeID, dir, cluster string, logger *slog.Logger) (*Cache, error) {
	k := &Cache{
		Store: store, dir: dir, logger: logger, lostChanged: make(chan struct{}, 1), saved: savedView{Cluster: cluster},
	}
	k.Announcer.init()
	k.lost.Store(&[]lostNamespace{})
	k.tls.Store(new(secure.Modes))
	k.behind.Store(&map[string]correction{})
	k.fellBehind, k.OnFirst = make(chan struct{}, 1), func(*meta.View) {}
	k.memory = recollection{self: self, known: k.saved.view()}
	k.views = meta.NewPublication(&meta.View{Namespaces: map[string]*meta.NamespaceView{}, Nodes: map[meta.NodeID]*meta.NodeView{}}, func(v *meta.View) int64 {
		if v.Saved || v.Revision == 0 {
			return min(v.Revision, 1)
		}
		return v.Revision + 1 // later than any saved view
	})
	path := filepath.Join(dir, datadir.PlacementFile)
	b, err := datadir.Read(dir, datadir.PlacementFile)
	if err == nil {
		if err = json.Unmarshal(b, &k.saved); err != nil {
			k.saved, err = savedView{Cluster: cluster}, fmt.Errorf("%s %w: %w", path, datadir.ErrGarbled, err)
		}
	}
	switch {
	case errors.Is(err, datadir.ErrGarbled): // the node would correct etcd with it
		logger.Error("the saved placement is ignored: the node waits for etcd, and saves it again", "err", err)
		return k, nil
	case errors.Is(err, os.ErrNotExist):
		return k, nil
	case err != nil:
		return nil, fmt.Errorf("saved placement: %w", err)
	}
	k.tls.Store(new(k.saved.TLS))
	if k.saved.Cluster = strings.TrimSuffix(k.saved.Cluster, tlsMark); k.saved.Cluster != cluster {
		return nil, fmt.Errorf("saved placement: %s is of cluster %q, not of %q", path, k.saved.Cluster, cluster)
	}
	nameAll(k.saved.Namespaces)
	nameAll(k.saved.Lost)
	k.memory.known = k.saved.view()
	return k, nil
}

// View implements meta.Watcher.
func (k *Cache) View() *meta.View { return k.views.View() }

// SavedView returns the view on disk. It is for the time before Run.
func (k *Cache) SavedView() *meta.View { return k.saved.view() }

// SavedNamespaces returns the namespaces on disk, lost ones included. It is for the time before Run.
func (k *Cache) SavedNamespaces() (all []meta.Namespace) {
	for _, saved := range []map[string]savedNamespace{k.saved.Namespaces, k.saved.Lost} {
		for _, ns := range saved {
			all = append(all, ns.Settings)
		}
	}
	return all
}

// Watch implements meta.Watcher.
func (k *Cache) Watch(ctx context.Context) <-chan *meta.View { return k.views.Watch(ctx) }

// Run follows the store until ctx ends.
func (k *Cache) Run(ctx context.Context) error {
	defer k.views.Close()
	views := k.Store.Watch(ctx)
	late := time.After(Patience)
	leaders := time.NewTicker(saveLeadersEvery)
	defer leaders.Stop()
	for {
		select {
		case v, ok := <-views:
			if !ok {
				k.save()
				return nil
			}
			k.publish(v)
		case <-late:
			k.startAlone()
		case <-leaders.C:
			k.save()
		}
	}
}

// startAlone publishes the saved view if the store has provided none yet.
func (k *Cache) startAlone() {
	switch {
	case k.shown != nil:
	case k.saved.Revision == 0:
		k.logger.Warn("waiting for etcd: this node has saved no placement yet, so it can't know which partitions it holds")
	default:
		k.logger.Warn("etcd doesn't answer: continuing with the placement that this node saved. Data is served as "+
			"soon as enough replicas run; namespaces can't be created or changed, and changefeeds stand still, "+
			"until etcd is back", "revision", k.saved.Revision)
		k.views.Publish(k.saved.view())
	}
}

// publish publishes a view of the store. If placements have changed, the view is saved first, because
// this node may then create data for them.
func (k *Cache) publish(stored *meta.View) {
	known, orphans := k.memory.known, k.memory.orphans
	before, v := k.shown, k.memory.combine(stored, k.saved.Lost)
	v.TLS = k.newestTLS(stored)
	k.tls.Store(new(v.TLS))
	if before == nil {
		k.OnFirst(v)
	}
	k.shown, k.dirty = v, true
	if before == nil || !samePlacement(before, v) || !maps.Equal(orphans, k.memory.orphans) {
		recordEdits(k.Audit, known, v)
		k.noteLost(k.memory.withoutOrphans())
		k.save()
	}
	k.noteBehind(k.memory.behind)
	k.views.Publish(v)
}

// save writes the latest view to disk if that hasn't been done.
func (k *Cache) save() {
	if !k.dirty {
		return
	}
	next := saveView(k.saved.Cluster, k.shown)
	next.Lost = k.saved.Lost
	written := *next
	if next.TLS.Or(k.FirstTLS).NeedCertificates() {
		written.Cluster += tlsMark
	}
	b, err := json.Marshal(written)
	if err == nil {
		err = datadir.WriteSealed(k.dir, datadir.PlacementFile, string(b))
	}
	if err != nil {
		k.logger.Error("the placement can't be saved: this node can't start without etcd", "err", err)
		return
	}
	k.saved, k.dirty = *next, false
}

// samePlacement reports whether two views differ at most in leaders and running nodes. Successive
// views share unchanged parts, which makes the comparison cheap.
func samePlacement(a, b *meta.View) bool {
	if len(a.Namespaces) != len(b.Namespaces) || len(a.Nodes) != len(b.Nodes) || a.TLS != b.TLS {
		return false
	}
	for id, n := range b.Nodes {
		if was := a.Nodes[id]; was == nil || was != n && !reflect.DeepEqual(was.Node, n.Node) {
			return false
		}
	}
	for name, ns := range b.Namespaces {
		was := a.Namespaces[name]
		if was == ns {
			continue
		}
		if was == nil || !reflect.DeepEqual(was.Namespace, ns.Namespace) {
			return false
		}
		for i := range ns.Partitions {
			if was.Partitions[i].Placement.Revision != ns.Partitions[i].Placement.Revision {
				return false
			}
		}
	}
	return true
}

func saveView(cluster string, v *meta.View) *savedView {
	s := &savedView{Cluster: cluster, Revision: v.Revision, Namespaces: make(map[string]savedNamespace, len(v.Namespaces))}
	s.TLS = v.TLS
	for name, ns := range v.Namespaces {
		n := savedNamespace{Settings: ns.Namespace}
		for i := range ns.Partitions {
			n.Placements, n.Leaders = append(n.Placements, ns.Partitions[i].Placement), append(n.Leaders, ns.Partitions[i].Leader)
		}
		s.Namespaces[name] = n
	}
	for _, n := range v.Nodes {
		s.Nodes = append(s.Nodes, n.Node)
	}
	return s
}

// view returns the saved view. No node is live in it, because that isn't known.
func (s *savedView) view() *meta.View {
	b := meta.NewBuilder()
	for name, n := range s.Namespaces {
		b.SetNamespace(name, &n.Settings)
		for i := range n.Placements {
			b.SetPlacement(n.Placements[i].Partition, &n.Placements[i])
		}
		for i := range n.Leaders {
			b.SetLeader(n.Leaders[i].Partition, &n.Leaders[i], 0)
		}
	}
	for i := range s.Nodes {
		b.SetNode(s.Nodes[i].ID, &s.Nodes[i])
	}
	v, _ := b.View(s.Revision) // can't fail: every namespace was complete when it was saved
	v.Saved, v.TLS = true, s.TLS
	return v
}

// nameAll fills in the names of namespaces and partitions. The file has them only as keys and
// indexes.
func nameAll(all map[string]savedNamespace) {
	for name, n := range all {
		n.Settings.Name = name
		for i := range n.Placements {
			n.Placements[i].Partition = meta.PartitionID{Namespace: name, Number: i}
		}
		for i := range n.Leaders {
			n.Leaders[i].Partition = meta.PartitionID{Namespace: name, Number: i}
		}
		all[name] = n
	}
}
