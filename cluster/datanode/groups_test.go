package datanode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/partition"
)

const events0, events1 = "__cdc__:default:0", "__cdc__:default:1"

func boundClient(n *testNode, protocol int) *redis.Client {
	return n.connect(redis.Options{Addr: n.bound, Protocol: protocol, MaxRetries: -1})
}

// got returns a command's result, and ends the test if the command fails.
func got[T any](t *testing.T, cmd interface{ Result() (T, error) }) T {
	t.Helper()
	v, err := cmd.Result()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return v
}

func readGroup(t *testing.T, c *redis.Client, consumer, id string, count int64) []redis.XMessage {
	t.Helper()
	streams, err := c.XReadGroup(t.Context(), &redis.XReadGroupArgs{Group: "g", Consumer: consumer, Streams: []string{events0, id}, Count: count, Block: -1}).Result()
	if errors.Is(err, redis.Nil) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return streams[0].Messages
}

// A group gives out the entries that XRANGE shows, through every node, and remembers them through the
// death of the leader. Its own changes are no events.
func TestGroupOfEvents(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, ctx := startCluster(t, 4, 1, 3, 0), t.Context()
		leader, _ := c.leads(0)
		others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool { return n == leader })
		a, b, far := boundClient(others[0], 2), boundClient(others[1], 3), boundClient(others[2], 2)
		c.fill(leader, 0, 9)
		all := got(t, boundClient(leader, 2).XRange(ctx, events0, "-", "+"))
		same := func(what string, got, want any) {
			t.Helper()
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: %v, want %v", what, got, want)
			}
		}
		got(t, a.XGroupCreateMkStream(ctx, events0, "g", "0"))
		same("anna", readGroup(t, a, "anna", ">", 3), all[:3])
		same("bert", readGroup(t, b, "bert", ">", 3), all[3:6])
		same("acknowledged", got(t, far.XAck(ctx, events0, "g", all[0].ID, all[4].ID, all[8].ID)), int64(2))
		same("held", heldBy(t, c), map[string]uint64{"group/g": indexIn(t, all[1].ID) - 1})

		leader.end(t)
		pending := got(t, a.XPending(ctx, events0, "g"))
		same("pending", *pending, redis.XPending{Count: 4, Lower: all[1].ID, Higher: all[5].ID, Consumers: map[string]int64{"anna": 2, "bert": 2}})
		same("anna again", readGroup(t, far, "anna", "0", 0), all[1:3])
		same("claimed", got(t, b.XClaim(ctx, &redis.XClaimArgs{Stream: events0, Group: "g", Consumer: "carl", Messages: []string{all[5].ID, all[1].ID}})),
			[]redis.XMessage{all[5], all[1]})
		taken, _, err := far.XAutoClaim(ctx, &redis.XAutoClaimArgs{Stream: events0, Group: "g", Consumer: "dora", Start: "0"}).Result()
		same("all claimed", []any{taken, err}, []any{[]redis.XMessage{all[1], all[2], all[3], all[5]}, nil})
		same("nothing of anna's", readGroup(t, a, "anna", "0", 0), []redis.XMessage{})
		same("groups", got(t, a.XInfoGroups(ctx, events0)), []redis.XInfoGroup{{Name: "g", Consumers: 4, Pending: 4, LastDeliveredID: all[5].ID, Lag: -1}})
		same("the rest", readGroup(t, far, "anna", ">", 0), all[6:])
		same("no more", readGroup(t, a, "anna", ">", 0), []redis.XMessage(nil))
		same("no lag", got(t, a.XInfoGroups(ctx, events0))[0].Lag, int64(0))
		same("counted", got(t, b.XInfoStream(ctx, events0)).Groups, int64(1))

		got(t, a.XGroupSetID(ctx, events0, "g", all[7].ID))
		same("once more", readGroup(t, b, "bert", ">", 0), all[8:])
		same("destroyed", got(t, a.XGroupDestroy(ctx, events0, "g")), int64(1))
		same("held", heldBy(t, c), map[string]uint64{})
		same("keys", got(t, a.DBSize(ctx)), int64(9))
		same("events", got(t, a.XRange(ctx, events0, "-", "+")), all)
	})
}

func indexIn(t *testing.T, id string) (n uint64) {
	if _, err := fmt.Sscanf(id, "%d-%d", new(int), &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// heldBy returns the indexes after which consumers hold the log of partition 0.
func heldBy(t *testing.T, c *testCluster) map[string]uint64 {
	t.Helper()
	asked := feed.NewConsumers(c.addresses(), c.dial.Option())
	defer asked.Close()
	all, err := asked.List(t.Context(), "default", 0)
	if err != nil {
		t.Fatal(err)
	}
	held := map[string]uint64{}
	for _, one := range all {
		held[one.ID] = one.Position.Index
	}
	return held
}

// Consumers that wait on all partitions, at nodes with and without a replica, get each event once.
//
//zankv:test system
func TestGroupSharesEvents(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const keys = 200
		c := startCluster(t, 3, 2, 2, 0)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		first := boundClient(c.nodes[0], 2)
		got(t, first.XGroupCreate(ctx, events0, "g", "$"))
		got(t, first.XGroupCreate(ctx, events1, "g", "$"))
		delivered := make(chan string)
		var consumers sync.WaitGroup
		for i := range 6 {
			client := boundClient(c.nodes[i%3], 2+i%2)
			context.AfterFunc(ctx, func() { _ = client.Close() })
			consumers.Go(func() {
				for ctx.Err() == nil {
					streams, err := client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: fmt.Sprint(i), Streams: []string{events0, events1, ">", ">"}, Count: 3}).Result()
					for _, s := range streams {
						for _, m := range s.Messages {
							err = errors.Join(err, client.XAck(ctx, s.Stream, "g", m.ID).Err())
							select {
							case delivered <- fmt.Sprint(m.Values["0"]):
							case <-ctx.Done():
							}
						}
					}
					if err != nil && ctx.Err() == nil {
						t.Error(err)
						cancel()
					}
				}
			})
		}
		defer consumers.Wait()
		defer cancel()
		seen := map[string]bool{}
		for round := 0; round < keys; round += 10 {
			c.fill(c.nodes[1], round, round+10)
			for len(seen) < round+10 {
				select {
				case line := <-delivered:
					if seen[line] || !strings.Contains(line, `"op":"set"`) {
						t.Fatalf("again, or no change: %s", line)
					}
					seen[line] = true
				case <-ctx.Done():
					t.Fatalf("%d of %d events came", len(seen), round+10)
				}
			}
		}
		if n := got(t, first.XPending(ctx, events0, "g")).Count + got(t, first.XPending(ctx, events1, "g")).Count; n != 0 {
			t.Errorf("%d are pending", n)
		}
	})
}

func TestGroupOfEventsRefuses(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, ctx := startCluster(t, 1, 1, 1, 0), t.Context()
		c.fill(c.nodes[0], 0, 3)
		client := boundClient(c.nodes[0], 2)
		got(t, client.XGroupCreate(ctx, events0, "g", "0"))
		for line, want := range map[string]string{
			"xgroup create K g $":                              "BUSYGROUP",
			"xgroup create K h 1-999999":                       "the log has no position 1-999999",
			"xgroup setid K g 77-3":                            "the log has no position 77-3",
			"xgroup create K \xff $":                           "UTF-8",
			"xgroup create __cdc__:default:1 h $":              "no such partition",
			"xreadgroup group h c streams K >":                 "NOGROUP",
			"xreadgroup group g c streams K jobs > >":          "together with another stream",
			"xreadgroup group g c streams K":                   "wrong number",
			"xreadgroup group g c block x streams K >":         "timeout",
			"xpending K h":                                     "NOGROUP",
			"xdel K 2-3":                                       "can't be written",
			"eval return(redis.call('set',ARGV[1],1)) 0 K":     "can't be written",
			"xreadgroup group g c block 1 count 1 streams K $": "meaningless",
		} {
			var args []any
			for word := range strings.FieldsSeq(strings.ReplaceAll(line, "K", events0)) {
				args = append(args, word)
			}
			if err := client.Do(ctx, args...).Err(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", line, err, want)
			}
		}
		if _, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.XAck(ctx, events0, "g", "2-3").Err() }); err == nil {
			t.Error("XACK ran in a transaction")
		}
		if reply := ask(t, c.nodes[0], "XPENDING", "default:"+events0, "g"); !strings.Contains(reply, "bound to their namespace") {
			t.Errorf("on the shared port: %s", reply)
		}
		if groups := got(t, client.XInfoGroups(ctx, events0)); len(groups) != 1 || groups[0].LastDeliveredID != "0-0" || groups[0].Consumers != 0 {
			t.Errorf("the refused commands left %+v", groups)
		}
	})
}

// A group that the log has left behind says so, and skips nothing by itself.
func TestGroupBehindTheLog(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) {
			o.Retention = partition.Retention{Age: time.Nanosecond, Bytes: 1, ConsumerAge: time.Nanosecond, MaxBytes: 1}
		})
		client, ctx := boundClient(c.nodes[0], 2), t.Context()
		got(t, client.XGroupCreate(ctx, events0, "g", "0"))
		c.fill(c.nodes[0], 0, 3)
		lost := readGroup(t, client, "anna", ">", 1)[0].ID
		c.fill(c.nodes[0], 0, 300) // the log is cut at every 256th event
		must(t, c.nodes[0].table.Lookup("default").Replicas[0].Load().Flush())
		testkit.Eventually(t, "the log is truncated", func() bool {
			return got(t, client.XInfoStream(ctx, events0)).MaxDeletedEntryID != "0-0"
		})
		err := client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "anna", Streams: []string{events0, ">"}}).Err()
		if err == nil || !strings.HasPrefix(err.Error(), "COMPACTED") {
			t.Fatalf("got %v", err)
		}
		if again := readGroup(t, client, "anna", "0", 0); len(again) != 1 || again[0].ID != lost || len(again[0].Values) != 0 {
			t.Errorf("the pending entry: %v", again)
		}
		testkit.Eventually(t, "the group goes on", func() bool { // the log may be truncated again meanwhile
			got(t, client.XGroupSetID(ctx, events0, "g", "0"))
			c.fill(c.nodes[0], 0, 1)
			next, err := client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "anna", Streams: []string{events0, ">"}, Count: 1}).Result()
			return err == nil && indexIn(t, next[0].Messages[0].ID) > indexIn(t, lost)+2
		})
	})
}

// A key's slot doesn't tell cluster clients where a group is. So every node's cluster port answers, also
// after READONLY.
func TestGroupOnClusterPorts(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var ports []string
		w := inMemory(t)
		c := w.startCluster(2, 1, 2, 0, func(o *Options) {
			l := w.listen()
			o.Listeners.Cluster, ports = map[string]net.Listener{"default": l}, append(ports, l.Addr().String())
		})
		c.fill(c.nodes[0], 0, 1)
		for i, port := range ports {
			client := c.connect(redis.Options{Addr: port})
			got(t, client.ReadOnly(t.Context()))
			got(t, client.XGroupCreate(t.Context(), events0, fmt.Sprint("g", i), "0"))
			if groups := got(t, client.XInfoGroups(t.Context(), events0)); len(groups) != i+1 {
				t.Errorf("node %d: %+v", i, groups)
			}
		}
	})
}

// If one partition's entries were delivered and can't be read, the client hears of it, whatever the other
// partitions have. With NOACK nothing else would tell it that it has missed them.
func TestGroupReportsUnreadEntries(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, ctx := startCluster(t, 1, 2, 1, 0), t.Context()
		client := boundClient(c.nodes[0], 2)
		for _, key := range []string{events0, events1} {
			got(t, client.XGroupCreate(ctx, key, "g", "0"))
		}
		c.fill(c.nodes[0], 0, 20)
		both := func(id string) *redis.XStreamSliceCmd {
			return client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "anna", Streams: []string{events0, events1, id, id}, Block: -1})
		}
		first := got(t, both(">"))[1].Messages[0].ID
		term, _, _ := strings.Cut(first, "-")
		noEvent := fmt.Sprintf("%s-%d", term, indexIn(t, first)-1) // the group's creation
		got(t, client.Do(ctx, "XCLAIM", events1, "g", "anna", 0, noEvent, "FORCE", "JUSTID"))
		if streams, err := both("0").Result(); err == nil || !strings.Contains(err.Error(), noEvent) {
			t.Fatalf("%d streams and error %v, want an error that names %s", len(streams), err, noEvent)
		}
	})
}

// A consumer that waits learns of a change of its group, also at a node without a replica, which sees only
// events.
func TestGroupChangesEndAWait(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, ctx := startCluster(t, 2, 1, 1, 0), t.Context()
		leader, _ := c.leads(0)
		client := boundClient(c.nodes[1-slices.Index(c.nodes, leader)], 2)
		c.fill(leader, 0, 1)
		got(t, client.XGroupCreate(ctx, events0, "g", "$"))
		waitWhile := func(change ...any) *redis.XStreamSliceCmd {
			read := make(chan *redis.XStreamSliceCmd, 1)
			go func() {
				read <- client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "anna", Streams: []string{events0, ">"}, Block: limit / 2})
			}()
			testkit.Eventually(t, "the consumer waits", func() bool {
				return strings.Contains(got(t, client.Info(ctx, "clients")), "blocked_clients:1\r")
			})
			got(t, client.Do(ctx, change...))
			return <-read
		}
		if streams, err := waitWhile("XGROUP", "SETID", events0, "g", "0").Result(); err != nil || len(streams[0].Messages) != 1 {
			t.Errorf("after SETID: %v, %v", streams, err)
		}
		if err := waitWhile("XGROUP", "DESTROY", events0, "g").Err(); !redis.HasErrorPrefix(err, "NOGROUP") {
			t.Errorf("after DESTROY: %v", err)
		}
	})
}

// Only the leader knows the groups. Without one, XINFO STREAM doesn't claim that there are none.
func TestGroupsAreNotCountedWithoutALeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 2, 0)
		leader, _ := c.leads(0)
		client := boundClient(c.nodes[1-slices.Index(c.nodes, leader)], 2)
		got(t, client.XGroupCreate(t.Context(), events0, "g", "0"))
		leader.end(t)
		if info, err := client.XInfoStream(t.Context(), events0).Result(); err == nil && info.Groups != 1 {
			t.Errorf("%d groups, want 1 or an error", info.Groups)
		}
	})
}
