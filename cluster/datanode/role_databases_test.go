package datanode

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
)

// createDatabase creates a database in metadata and does nothing else, like a node that dies then.
func (c *testCluster) createDatabase(number int) error {
	return metaadmin.CreateDatabase(c.t.Context(), c.store, c.store.View().Namespaces["default"].Namespace, number)
}

// wantRole checks all partitions of a database with writes.
func (c *testCluster) wantRole(number int, closed bool) {
	c.t.Helper()
	db := c.database(number)
	for _, key := range []string{"a", "b"} {
		err := db.Set(c.t.Context(), key, "v", 0).Err()
		if closed != (err != nil) || closed && !strings.Contains(err.Error(), "only allowing syncer write") {
			c.t.Errorf("database %d, closed %v: SET %s: %v", number, closed, key, err)
		}
	}
}

// A new database has the role of its namespace, whatever the nodes' configuration says.
func TestDatabaseRole(t *testing.T) {
	t.Parallel()
	for name, tune := range map[string]func(*Options){
		"standby": func(o *Options) { o.SyncerOnly = true }, "start closed": func(o *Options) { o.StartClosed = true },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := startTuned(t, 2, 2, 2, 0, tune)
				must(t, c.createDatabase(1))
				c.wantRole(1, name == "standby")
				for i, closed := range []bool{true, false} {
					racing, later := 2+2*i, 3+2*i
					var creating sync.WaitGroup
					creating.Go(func() {
						if err := c.createDatabase(racing); err != nil {
							t.Error(err)
						}
					})
					c.synceronly(c.nodes[i], "POST", fmt.Sprint("?namespace=default&enable=", closed), 200)
					creating.Wait()
					must(t, c.createDatabase(later))
					for number := range later + 1 {
						c.wantRole(number, closed)
					}
					got := c.synceronly(c.nodes[1], "GET", "?namespace=default", 200)
					if !got.Complete || got.SyncerWriteOnly != closed || len(got.Partitions) != 2*(later+1) {
						t.Errorf("closed %v: %+v", closed, got)
					}
				}
				c.synceronly(c.nodes[0], "POST", "?namespace=default_db1&enable=true", 200)
				c.wantRole(0, false)
				if got := c.synceronly(c.nodes[0], "GET", "?namespace=default", 200); got.Complete {
					t.Errorf("one database is closed: %+v", got)
				}
			})
		})
	}
}

// laggingStore holds back a node's views while it is locked.
type laggingStore struct {
	meta.Store
	turn chan struct{}
}

func (s laggingStore) lock()   { s.turn <- struct{}{} }
func (s laggingStore) unlock() { <-s.turn }

func (s laggingStore) Watch(ctx context.Context) <-chan *meta.View {
	out := make(chan *meta.View)
	go func() {
		defer close(out)
		for v := range s.Store.Watch(ctx) {
			s.lock()
			s.unlock()
			select {
			case out <- v:
			case <-ctx.Done():
			}
		}
	}()
	return out
}

// A node whose metadata is behind neither reads a new database as empty nor leaves it out of a switch.
func TestDatabaseUnknownToANode(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		data := map[string]string{"data": "yes"} // the late node gets no replicas
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.Tags = data })
		_, err := c.store.Update(t.Context(), "default", func(ns *meta.Namespace) error { ns.Tags = data; return nil })
		must(t, err)
		lagging := laggingStore{c.store, make(chan struct{}, 1)}
		c.tune = func(o *Options) { o.Meta = lagging }
		late := c.start(t.TempDir(), false)
		testkit.Eventually(t, "the late node serves", func() bool {
			return ask(t, late, "SET", "default:t:k", "v") == "+OK"
		})

		lagging.lock()
		must(t, c.database(1).Set(t.Context(), "k", "v", 0).Err())
		var asking sync.WaitGroup
		asking.Go(func() {
			if got := talk(t, late, late.bound, "SELECT 1").do("GET k"); got != "v" {
				t.Errorf("GET: %s", got)
			}
		})
		asking.Go(func() { c.synceronly(late, "POST", "?namespace=default&enable=true", 200) })
		c.settle()
		lagging.unlock()
		asking.Wait()
		c.wantRole(1, true)
	})
}
