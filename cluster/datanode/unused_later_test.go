package datanode

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/databases"
	"github.com/zankv/zankv/cluster/meta"
)

// Reads that refer to later changes create no database, and notice the changes all the same.
func TestUnusedDatabaseAndLaterChanges(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 1, 0)
		in := func(number int, first ...string) *talker {
			return talk(t, c.nodes[1], c.nodes[1].bound, append([]string{fmt.Sprint("SELECT ", number)}, first...)...)
		}
		waiting := func(number int, command string) *talker {
			client := in(number)
			fmt.Fprint(client.conn, command+"\r\n")
			return client
		}
		gets := func(client *talker, want string) {
			t.Helper()
			if got := client.next(); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q in it", got, want)
			}
		}
		const feed = "__cdc__:default_db1:0"
		reader := in(1)
		reader.want("OK|OK|QUEUED|nil", "WATCH a", "MULTI", "GET a", "EXEC")
		reader.want("OK|OK|QUEUED|PONG", "WATCH a", "MULTI", "PING", "EXEC")
		reader.want("stream||", "TYPE "+feed, "XRANGE "+feed+" - +", "XINFO GROUPS "+feed)
		reader.want("", "XREAD BLOCK 5 STREAMS "+feed+" +")
		reader.want("OK|QUEUED|", "MULTI", "XRANGE "+feed+" - +", "EXEC")
		reader.wantPart("last-generated-id 0-0", "XINFO STREAM "+feed)
		reader.wantPart("NOGROUP", "XREADGROUP GROUP g c BLOCK 0 STREAMS "+feed+" >")

		cached, all := in(1, "HELLO 3", "CLIENT TRACKING ON"), in(1, "HELLO 3", "CLIENT TRACKING ON BCAST PREFIX s")
		cached.want("nil", "GET a")
		gets(cached, "invalidate a")
		cached.want("nil", `EVAL_RO "return redis.call('get', '{a}b')" 1 a`)
		if got := cached.next() + cached.next(); !strings.Contains(got, "{a}b") {
			t.Errorf("a key that a script has read isn't invalidated: %s", got)
		}
		all.want("nil", "GET s")

		list, lists := waiting(1, "BLPOP a 0"), waiting(1, "BLPOP b c d 0")
		stream := waiting(1, "XREAD BLOCK 0 STREAMS s $")
		events := waiting(1, "XREAD BLOCK 0 STREAMS "+feed+" __cdc__:default_db1:1 $ $")
		unblocked := in(1)
		id := unblocked.do("CLIENT ID")
		fmt.Fprint(unblocked.conn, "BLPOP a 0\r\n")
		began, late := time.Now(), waiting(1, "BLPOP never 20")
		changed := in(1, "WATCH gone", "MULTI", "SET gone mine")
		time.Sleep(5 * time.Second)
		reader.want("1", "CLIENT UNBLOCK "+id+" ERROR")
		gets(unblocked, "UNBLOCKED")
		if all := c.store.View().Namespaces; len(all) != 1 {
			t.Fatalf("%d namespaces after reads", len(all))
		}

		writer := talk(t, c.nodes[0], c.nodes[0].bound, "SELECT 1")
		writer.want("1-1|1|1|OK|1", "XADD s 1-1 f v", "LPUSH a one", "LPUSH d two", "SET gone x", "DEL gone")
		gets(list, "a one")
		gets(lists, "d two")
		gets(stream, "s 1-1 f v")
		gets(events, `"namespace":"default_db1"`)
		gets(all, "invalidate") // of all keys, if the partition's first leader came before the subscription
		c.settle()
		writer.want("OK", "SET second v")
		for !strings.Contains(all.next(), "second") {
		}
		changed.want("|0", "EXEC", "EXISTS gone")
		if got, took := late.next(), time.Since(began); got != "" || took.Round(time.Second) != 20*time.Second {
			t.Errorf("BLPOP with a timeout of 20 s: %q after %s", got, took)
		}

		// The first write of a database may be a transaction with watched keys, or a new group.
		in(2).want("OK|OK|QUEUED|1", "WATCH a", "MULTI", "INCR a", "EXEC")
		in(3).want("OK", "XGROUP CREATE __cdc__:default_db3:0 g $")
		in(3).wantPart("name g", "XINFO GROUPS __cdc__:default_db3:0")
	})
}

// cutOff is a node's way to the metadata store. While it is cut, the node's view stands still.
type cutOff struct {
	meta.Store
	frozen atomic.Pointer[meta.View]
}

func (s *cutOff) View() *meta.View {
	if v := s.frozen.Load(); v != nil {
		return v
	}
	return s.Store.View()
}

func (s *cutOff) Watch(ctx context.Context) <-chan *meta.View {
	views := make(chan *meta.View)
	go func() {
		defer close(views)
		for v := range s.Store.Watch(ctx) {
			if s.frozen.Load() == nil {
				select {
				case views <- v:
				case <-ctx.Done():
				}
			}
		}
	}()
	return views
}

func (s *cutOff) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	if s.frozen.Load() == nil {
		return s.Store.Update(ctx, name, change)
	}
	<-ctx.Done()
	return meta.Namespace{}, meta.ErrUnavailable
}

// Without the metadata store a node reads an unused database, but only if enough others confirm that.
func TestUnusedDatabaseWithoutMetadata(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var ways []*cutOff
		c := startTuned(t, 3, 1, 3, 0, func(o *Options) {
			ways = append(ways, &cutOff{Store: o.Meta})
			o.Meta = ways[len(ways)-1]
		})
		n := c.nodes[0]
		ways[0].frozen.Store(c.store.View())
		reader := talk(t, n, n.bound, "SELECT 1")
		began := time.Now()
		reader.want("nil", "GET a")
		reader.want("0", "DBSIZE")
		if took := time.Since(began); took >= 2*databases.AbsenceWait {
			t.Errorf("two reads took %s", took)
		}
		talk(t, c.nodes[1], c.nodes[1].bound, "SELECT 1").want("OK", "SET a v")
		c.nodes[1].end(t)
		reader.wantPart("can't be used yet", "GET a")
		reader.want("OK|nil", "SELECT 2", "GET a")
		c.nodes[2].end(t)
		talk(t, n, n.bound, "SELECT 2").wantPart("2 nodes don't answer", "GET a")
	})
}

// A deleted database keeps no command from working in the others.
func TestDeletedDatabase(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		n := c.nodes[0]
		must(t, c.createDatabase(1))
		_, err := c.store.Update(t.Context(), "default_db1", func(ns *meta.Namespace) error {
			return ns.Delete(time.Now(), time.Hour)
		})
		must(t, err)
		c.settle()
		zero := talk(t, n, n.bound)
		zero.want("f|OK|OK|OK", "FUNCTION LOAD REPLACE "+library("f", "1"), "FUNCTION FLUSH", "SCRIPT FLUSH", "FLUSHALL")
		talk(t, n, n.bound, "SELECT 1").wantPart("DELETED", "GET a")

		// A client that waits in an unused database learns that the namespace is deleted.
		waiting := talk(t, n, n.bound, "SELECT 2")
		fmt.Fprint(waiting.conn, "BLPOP a 0\r\n")
		c.settle()
		c.deleteNamespace(time.Hour)
		if got := waiting.next(); !strings.Contains(got, "was deleted") {
			t.Errorf("BLPOP: %s", got)
		}
	})
}
