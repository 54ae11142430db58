//zankv:test system
package etcdmeta

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

const cluster = "test"

func startEtcd(t *testing.T, o etcdserver.Options) *etcdserver.Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	o.BcryptCost = 4 // with the default, a login takes seconds under the race detector
	s, err := etcdserver.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func open(t *testing.T, endpoint, cluster string) *Store {
	t.Helper()
	s, err := Open(Options{
		Endpoints: []string{endpoint}, ClusterID: cluster,
		LeaseTTL: 3 * time.Second, RequestTimeout: testkit.Patience, CheckInterval: 200 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// briefly returns the context for a request that gets no answer.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestConformance(t *testing.T) {
	etcd := startEtcd(t, etcdserver.Options{DataDir: t.TempDir()})
	var n int
	metatest.Run(t, func(*testing.T) func(*testing.T) meta.Store {
		n++
		name := "cluster" + strconv.Itoa(n)
		return func(t *testing.T) meta.Store { return open(t, etcd.Endpoint(), name) }
	})
}

// etcdOn is an etcd that can be restarted on the same port and directory.
type etcdOn struct {
	t *testing.T
	o etcdserver.Options
	s *etcdserver.Server
}

func newEtcdOn(t *testing.T) *etcdOn {
	port, err := freeport.Range(1)
	if err != nil {
		t.Fatal(err)
	}
	e := &etcdOn{t: t, o: etcdserver.Options{DataDir: t.TempDir(), ClientPort: port}}
	e.start()
	return e
}

func (e *etcdOn) start() { e.s = startEtcd(e.t, e.o) }

func create(t *testing.T, s meta.Store, name string, partitions int) {
	t.Helper()
	ns, placements := metatest.Namespace(name, partitions, 1)
	if _, err := s.CreateNamespace(t.Context(), ns, placements); err != nil {
		t.Fatal(err)
	}
}

func has(name string) func(*meta.View) bool {
	return func(v *meta.View) bool { return v.Namespaces[name] != nil }
}

// TestEtcdRestart stops etcd for a while. The view must stay meanwhile. After the restart the store
// must see the changes that it missed, and the node must be live again even if its lease has ended.
func TestEtcdRestart(t *testing.T) {
	e := newEtcdOn(t)
	s := open(t, e.s.Endpoint(), cluster)
	create(t, s, "before", 1)
	id, err := s.AllocateNodeID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ses, err := s.RegisterNode(t.Context(), metatest.Node(id))
	if err != nil {
		t.Fatal(err)
	}
	live := func(v *meta.View) bool { return v.Nodes[id] != nil && v.Nodes[id].Live }
	metatest.Until(t, s, "node and namespace", func(v *meta.View) bool { return has("before")(v) && live(v) })
	e.s.Close()

	if _, err := s.AllocateNodeID(briefly(t)); err == nil {
		t.Fatal("an id from an etcd that is down")
	}
	if v := s.View(); !has("before")(v) || !live(v) {
		t.Fatalf("without etcd the view lost what it had: %+v", v)
	}

	e.start()
	other := open(t, e.s.Endpoint(), cluster)
	create(t, other, "after", 1)
	metatest.Until(t, s, "what was made after the restart", has("after"))

	// End the lease of a live node, as if etcd had been away for longer.
	if _, err := s.client.Revoke(t.Context(), ses.(*session).lease); err != nil {
		t.Fatal(err)
	}
	metatest.Until(t, other, "the node gone", func(v *meta.View) bool { return v.Nodes[id] != nil && !v.Nodes[id].Live })
	metatest.Until(t, other, "the node again", live)
	select {
	case <-ses.Lost():
		t.Fatal("lost, though nobody took over")
	default:
	}
}

// TestOpenBeforeEtcd opens a store while etcd is down. It must connect once etcd is up.
func TestOpenBeforeEtcd(t *testing.T) {
	e := newEtcdOn(t)
	create(t, open(t, e.s.Endpoint(), cluster), "default", 1)
	endpoint := e.s.Endpoint()
	e.s.Close()
	s := open(t, endpoint, cluster)
	if v := s.View(); v.Revision != 0 || len(v.Namespaces) != 0 {
		t.Fatalf("view %+v of an etcd that is down", v)
	}
	e.start()
	metatest.Until(t, s, "the namespace", has("default"))
}

// proxy forwards connections to an etcd. After cut it accepts none until it is mended.
type proxy struct {
	listener net.Listener
	to       string
	mu       struct {
		sync.Mutex
		cut   bool
		conns map[net.Conn]bool
	}
}

func newProxy(t *testing.T, to string) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{listener: l, to: to}
	p.mu.conns = map[net.Conn]bool{}
	t.Cleanup(func() { _ = l.Close(); p.set(true) })
	go p.accept()
	return p
}

func (p *proxy) accept() {
	for {
		from, err := p.listener.Accept()
		if err != nil {
			return
		}
		to, err := net.Dial("tcp", p.to)
		if err != nil || !p.add(from, to) {
			_ = from.Close()
			continue
		}
		go p.pipe(from, to)
		go p.pipe(to, from)
	}
}

func (p *proxy) add(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		if p.mu.cut {
			_ = c.Close()
			continue
		}
		p.mu.conns[c] = true
	}
	return !p.mu.cut
}

func (p *proxy) pipe(from, to net.Conn) {
	defer func() { _ = from.Close(); _ = to.Close() }()
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if _, werr := to.Write(buf[:n]); err != nil || werr != nil {
			return
		}
	}
}

func (p *proxy) set(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.cut = cut
	for c := range p.mu.conns {
		_ = c.Close()
		delete(p.mu.conns, c)
	}
}

// TestCompaction cuts the store off, changes etcd and compacts the history of those changes. The
// store must find them by listing again.
func TestCompaction(t *testing.T) {
	e := newEtcdOn(t)
	p := newProxy(t, e.s.Endpoint())
	s, other := open(t, p.listener.Addr().String(), cluster), open(t, e.s.Endpoint(), cluster)
	create(t, other, "first", 2)
	metatest.Until(t, s, "the first", has("first"))
	p.set(true)
	create(t, other, "second", 2)
	if _, err := other.client.Delete(t.Context(), other.keys.namespace("first"), clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	v := metatest.Until(t, other, "the first gone", func(v *meta.View) bool { return has("second")(v) && !has("first")(v) })
	if _, err := other.client.Compact(t.Context(), v.Revision); err != nil {
		t.Fatal(err)
	}
	p.set(false)
	metatest.Until(t, s, "the second and not the first", func(v *meta.View) bool { return has("second")(v) && !has("first")(v) })
}

// TestEtcdWiped replaces etcd by an empty one, whose revision is below or above the known one. The
// view follows it, and says that it was replaced.
func TestEtcdWiped(t *testing.T) {
	for name, above := range map[string]bool{"revision below": false, "revision above": true} {
		t.Run(name, func(t *testing.T) {
			e := newEtcdOn(t)
			s := open(t, e.s.Endpoint(), cluster)
			create(t, s, "default", 2)
			old := metatest.Until(t, s, "the namespace", has("default"))
			e.s.Close()
			e.o.DataDir = t.TempDir()
			e.start()
			other := open(t, e.s.Endpoint(), cluster)
			for above && other.View().Revision <= old.Revision+5 {
				before := other.View().Revision
				if _, err := other.AllocateNodeID(t.Context()); err != nil {
					t.Fatal(err)
				}
				metatest.Until(t, other, "an id", func(v *meta.View) bool { return v.Revision > before })
			}
			create(t, other, "second", 1)
			v := metatest.Until(t, s, "the second", has("second"))
			if has("default")(v) || v.Replaced <= old.Replaced || v.Revision <= old.Revision {
				t.Fatalf("the view became %+v", v)
			}
		})
	}
}

// TestCreationBrokenOff checks that the remains of an unfinished creation are neither shown nor in
// the way, and that a creation that was overtaken fails.
func TestCreationBrokenOff(t *testing.T) {
	e := newEtcdOn(t)
	s := open(t, e.s.Endpoint(), cluster)
	ns, placements := metatest.Namespace("default", 3, 1)
	writer := catalog{Store: s}
	claim, err := writer.claim(t.Context(), ns)
	if err != nil {
		t.Fatal(err)
	}
	if err := writer.putPlacements(t.Context(), ns.Name, claim, placements); err != nil {
		t.Fatal(err)
	}
	create(t, s, "default", 1)
	v := metatest.Until(t, s, "the namespace", has("default"))
	if n := len(v.Namespaces["default"].Partitions); n != 1 {
		t.Fatalf("%d partitions", n)
	}
	if err := writer.putPlacements(t.Context(), ns.Name, claim, placements[:1]); err == nil {
		t.Fatal("a creation that was overtaken wrote on")
	}
	if r, err := s.get(t.Context(), s.keys.namespace("default"), clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || r.Count != 2 {
		t.Fatalf("%v keys, %v: want NamespaceMeta and one ReplicaInfo", r, err)
	}
}

// TestUpdateRewritesRecord changes a namespace that another release has written. Keys that this
// release doesn't know stay as they are. A change that changes nothing writes nothing.
func TestUpdateRewritesRecord(t *testing.T) {
	s := open(t, startEtcd(t, etcdserver.Options{DataDir: t.TempDir()}).Endpoint(), cluster)
	create(t, s, "default", 1)
	key := s.keys.meta("default")
	const record = `{"ExpirationPolicy":"local_deletion","MagicCode":1766512345678901234,"MinGID":10000,"Newer":{"a":[1]},"PartitionHash":"crc16","PartitionNum":1,"Password":"p","Replica":1}`
	if _, err := s.client.Put(t.Context(), key, record); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		password, want string
		version        int64
	}{
		{"p", record, 2},
		{"", `{"ConflictPolicy":"element","ExpirationPolicy":"local_deletion","Forward":true,"MagicCode":1766512345678901234,"MinGID":10000,"Newer":{"a":[1]},` +
			`"OptimizedFsync":false,"PartitionHash":"crc16","PartitionNum":1,"Replica":1,"SettingsVersion":1,` +
			`"Stamps":{"conflict_policy":NOW,"password":NOW}}`, 3},
	} {
		ns, err := s.Update(t.Context(), "default", func(ns *meta.Namespace) error {
			if ns.Password = step.password; ns.Password == "" {
				ns.ConflictPolicy = meta.ConflictElement
			}
			return nil
		})
		if err != nil || ns.Password != step.password || ns.MagicCode != 1766512345678901234 {
			t.Fatalf("got %+v, %v", ns, err)
		}
		step.want = strings.ReplaceAll(step.want, "NOW", fmt.Sprint(ns.Stamps["password"]))
		r, err := s.get(t.Context(), key)
		if err != nil || string(r.Kvs[0].Value) != step.want || r.Kvs[0].Version != step.version {
			t.Errorf("got %v, %v, want version %d: %s", r, err, step.version, step.want)
		}
	}
}

// TestUnreadable checks that values that can't be decoded change nothing in the view.
func TestUnreadable(t *testing.T) {
	e := newEtcdOn(t)
	s := open(t, e.s.Endpoint(), cluster)
	create(t, s, "default", 1)
	metatest.Until(t, s, "the namespace", has("default"))
	id := meta.PartitionID{Namespace: "default"}
	for _, key := range []string{s.keys.meta("default"), s.keys.replicas(id), s.keys.leader(id), s.keys.addr(1), s.keys.prefix + "NodeAddresses/x", s.keys.prefix + "Unknown/x", s.keys.namespace("default") + "9999/ReplicaInfo"} {
		if _, err := s.client.Put(t.Context(), key, `{"PartitionNum":"many`); err != nil {
			t.Fatal(err)
		}
	}
	create(t, s, "second", 1)
	v := metatest.Until(t, s, "the second", has("second"))
	if ns := v.Namespaces["default"]; ns == nil || ns.Namespace.Partitions != 1 || len(ns.Partitions[0].Placement.Nodes) != 1 {
		t.Fatalf("the namespace became %+v", ns)
	}
	fresh := open(t, e.s.Endpoint(), cluster)
	v = metatest.Until(t, fresh, "the second, newly listed", has("second"))
	if has("default")(v) {
		t.Fatal("a namespace whose metadata is unreadable is shown")
	}
}

func TestOptions(t *testing.T) {
	for name, o := range map[string]Options{
		"no endpoints": {ClusterID: "c"},
		"no cluster":   {Endpoints: []string{"127.0.0.1:1"}},
		"bad cluster":  {Endpoints: []string{"127.0.0.1:1"}, ClusterID: "a/b"},
	} {
		if _, err := Open(o); err == nil {
			t.Errorf("%s: opened", name)
		}
	}
}
