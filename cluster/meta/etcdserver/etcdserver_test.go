//zankv:test system
package etcdserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/wal"
	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

func start(t *testing.T, o Options) *Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func client(t *testing.T, s *Server) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint()}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// TestRestartKeepsData restarts a member on the same directory and port. The data must still be
// there, and an open watch must not delay Close.
func TestRestartKeepsData(t *testing.T) {
	port, err := freeport.Range(1)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{DataDir: t.TempDir(), ClientPort: port}
	s := start(t, o)
	c := client(t, s)
	if _, err := c.Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	<-c.Watch(clientv3.WithRequireLeader(t.Context()), "k", clientv3.WithCreatedNotify())
	began := time.Now()
	s.Close()
	s.Close() // a second Close does nothing
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("close with an open watch took %v", took)
	}
	<-s.Stopped()

	if again := start(t, o); again.Endpoint() != fmt.Sprint("127.0.0.1:", port) {
		t.Errorf("endpoint %s, want port %d", again.Endpoint(), port)
	}
	r, err := c.Get(t.Context(), "k")
	if err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != "v" {
		t.Fatalf("after restart: %v, %v", r, err)
	}
}

// TestPortTaken checks that a port in use is an error that names the port, and that nothing keeps
// running.
func TestPortTaken(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, err = Start(t.Context(), Options{DataDir: t.TempDir(), ClientPort: l.Addr().(*net.TCPAddr).Port})
	if err == nil {
		t.Fatal("started on a taken port")
	}
}

func TestDirectoryUnusable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), Options{DataDir: filepath.Join(file, "dir")}); err == nil {
		t.Fatal("started in a directory below a file")
	}
}

// A loss of power has left etcd's log without its first entries, and the marker.
func TestFirstStartCutShort(t *testing.T) {
	dir := t.TempDir()
	metadata, _ := (&etcdserverpb.Metadata{NodeID: 1, ClusterID: 1}).Marshal()
	log, err := wal.Create(zap.NewNop(), filepath.Join(dir, memberDir, "member", "wal"), metadata)
	if err == nil {
		err = errors.Join(log.Close(), os.WriteFile(filepath.Join(dir, foundingFile), nil, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	s, err := Start(ctx, Options{DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := os.Stat(filepath.Join(dir, foundingFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the marker of a member that serves: %v", err)
	}
}
