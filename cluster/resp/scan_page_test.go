package resp

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/store"
)

// setKeys writes n keys that begin with a prefix, and returns them in order.
func setKeys(c *client, prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%04d", prefix, i))
		c.want("+OK\r\n", "SET", keys[i], "v")
	}
	return keys
}

// scanPages runs a SCAN from a cursor to its end.
func scanPages(t *testing.T, do func(...string) string, cursor string, options ...string) (pages [][]string) {
	t.Helper()
	for len(pages) == 0 || cursor != "0" {
		reply := do(append([]string{"SCAN", cursor}, options...)...)
		if reply[0] != '*' || len(pages) > 1000 {
			t.Fatalf("page %d of SCAN %q: %q", len(pages), options, reply)
		}
		page := texts(reply)
		cursor, pages = page[0], append(pages, page[1:])
	}
	return pages
}

func wantKeys(t *testing.T, what string, pages [][]string, want []string) {
	t.Helper()
	if got := slices.Sorted(slices.Values(slices.Concat(pages...))); !slices.Equal(got, want) {
		t.Errorf("%s: found %q, want %q", what, got, want)
	}
}

// takeWalks returns the number of pages that partitions have read since its last call.
func (c *fakeCluster) takeWalks() (n int) {
	for _, p := range c.parts["default"] {
		n += int(p.walks.Swap(0))
	}
	return n
}

func inTransaction(c *client) func(...string) string {
	return func(words ...string) string {
		c.do("MULTI")
		c.do(words...)
		return c.do("EXEC")
	}
}

func TestScanOfManyPartitionsTakesFewCalls(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = 1000
		cl := newCluster(t, 3, nil, oneNamespace(partitions))
		c, shared := cl.nodes[0].dial(NamespacePort), cl.nodes[1].dial(SharedPort)
		shared.want("+OK\r\n", "AUTH", "default", "")
		setKeys(c, "a:", 1000)
		want := setKeys(c, "b:", 10)
		setKeys(c, "c:", 1000)
		for count, calls := range map[string]int{"1000": 1, "10": 5} {
			for port, c := range map[string]*client{"the namespace's port": c, "the shared port": shared} {
				pages := scanPages(t, c.do, "0", "MATCH", "b:*", "COUNT", count)
				wantKeys(t, port, pages, want)
				if walks := cl.takeWalks(); len(pages) > calls || walks > partitions+widestWave {
					t.Errorf("%s, COUNT %s: %d calls read %d pages of partitions", port, count, len(pages), walks)
				}
			}
			var all [][]string
			for _, n := range cl.nodes {
				all = append(all, scanPages(t, n.dial(ClusterPort).do, "0", "MATCH", "b:*", "COUNT", count)...)
			}
			wantKeys(t, "cluster ports", all, want)
			if walks := cl.takeWalks(); len(all) > 3*calls || walks > partitions+widestWave {
				t.Errorf("cluster ports, COUNT %s: %d calls read %d pages of partitions", count, len(all), walks)
			}
		}
	})
}

// COUNT bounds the work of a call over several partitions, also if no key matches.
func TestScanSpendsItsCountOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const partitions, keys = 100, 1000
		cl := newCluster(t, 2, nil, oneNamespace(partitions))
		c := cl.nodes[0].dial(NamespacePort)
		want := setKeys(c, "k", keys)
		for _, count := range []int{3, 10, 25, 100, 400} {
			pages := scanPages(t, c.do, "0", "COUNT", strconv.Itoa(count))
			wantKeys(t, fmt.Sprint("COUNT ", count), pages, want)
			for _, page := range pages {
				if len(page) > count {
					t.Errorf("COUNT %d: a page has %d keys", count, len(page))
				}
			}
			if walks := cl.takeWalks(); walks > 3*(partitions+keys/count)/2 {
				t.Errorf("COUNT %d: %d pages of partitions were read", count, walks)
			}
			if calls := len(scanPages(t, c.do, "0", "MATCH", "*x", "COUNT", strconv.Itoa(count))); calls < keys/count/2 {
				t.Errorf("COUNT %d: only %d calls have examined %d keys", count, calls, keys)
			}
			cl.takeWalks()
		}
	})
}

func TestScanAsksOnlyTheHashTagsPartition(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 3, nil, oneNamespace(50))
		c, shared := cl.nodes[0].dial(NamespacePort), cl.nodes[1].dial(SharedPort)
		want := setKeys(c, "t:{user}", 5)
		setKeys(c, "t:{other}", 5)
		check := func(what string, pages [][]string, want []string) {
			t.Helper()
			wantKeys(t, what, pages, want)
			if walks := cl.takeWalks(); walks != 1 {
				t.Errorf("%s: %d pages of partitions were read, want 1", what, walks)
			}
		}
		for _, pattern := range []string{"t:{user}*", `t:\{use[r]\}0*`} {
			check(pattern, scanPages(t, c.do, "0", "MATCH", pattern), want)
			check(pattern+" in MULTI", scanPages(t, inTransaction(c), "0", "MATCH", pattern), want)
			var all [][]string
			for _, n := range cl.nodes {
				all = append(all, scanPages(t, n.dial(ClusterPort).do, "0", "MATCH", pattern)...)
			}
			check(pattern+" on cluster ports", all, want)
		}
		for _, name := range []string{"SCAN", "REVSCAN"} {
			found, _ := scanTable(t, shared, name, "default:t:", "MATCH", "{user}*1")
			check("a table's "+name, [][]string{found}, []string{"{user}0001"})
		}
		tagged := cl.nodes[0].cluster.namespaces["default"].partition([]byte(want[0]))
		found, calls := scanTable(t, cl.nodes[(tagged+1)%3].dial(ClusterPort), "REVSCAN", "t:", "MATCH", "{user}*")
		if len(found) != 0 || calls != 1 {
			t.Errorf("a table's scan at another master: found %q in %d calls", found, calls)
		}
	})
}

func TestScanWithATagThatDecidesNothing(t *testing.T) {
	for _, c := range []struct{ hash, keys, pattern string }{
		{store.HashMurmur3, "{a}", "{a}*"},
		{store.HashCRC16, "{}{a}", "{}{a}*"},
		{store.HashCRC16, "{a", "{a*"},
		{store.HashCRC16, "{a", "{a[0}]*"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			ns := oneNamespace(8)
			ns.Hash = c.hash
			client := newCluster(t, 1, nil, ns).nodes[0].dial(NamespacePort)
			want := setKeys(client, c.keys, 20)
			wantKeys(t, c.pattern, scanPages(t, client.do, "0", "MATCH", c.pattern), want)
		})
	}
}

// The scan continues from its position with the new pattern, and never goes back.
func TestScanWithAChangingPattern(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(8)
		c := newCluster(t, 2, nil, ns).nodes[0].dial(NamespacePort)
		prefixes := []string{"a", "b", "{a}", "{b}", "{c}"}
		var all []string
		for _, prefix := range prefixes {
			all = append(all, setKeys(c, prefix, 12)...)
		}
		slices.Sort(all)
		for _, do := range []func(...string) string{c.do, inTransaction(c)} {
			for _, first := range prefixes {
				cursor := texts(do("SCAN", "0", "MATCH", first+"*", "COUNT", "1"))[0]
				ahead := slices.Concat(scanPages(t, do, cursor)...)
				for _, second := range prefixes {
					want := slices.DeleteFunc(slices.Clone(all), func(key string) bool {
						return key[:len(key)-4] != second || !slices.Contains(ahead, key)
					})
					wantKeys(t, first+", then "+second, scanPages(t, do, cursor, "MATCH", second+"*"), want)
				}
			}
		}
	})
}

func TestScanReturnsItsKeysBeforeALeaderlessPartition(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 2, nil, oneNamespace(8))
		c := cl.nodes[0].dial(NamespacePort)
		want := setKeys(c, "k", 40)
		leader, began := cl.parts["default"][5].leader.Swap(0), time.Now()
		first := texts(c.do("SCAN", "0", "COUNT", "100"))
		if len(first) < 2 || first[0] == "0" || time.Since(began) > 0 {
			t.Fatalf("got %q after %v, want some keys and a cursor at once", first, time.Since(began))
		}
		c.want("-"+noLeader+"\r\n", "SCAN", first[0], "COUNT", "100")
		cl.parts["default"][5].leader.Store(leader)
		wantKeys(t, "after the election", append(scanPages(t, c.do, first[0]), first[1:]), want)
	})
}
