package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// sdkCluster starts three nodes, of which the first is the scanner, and fills table t.
func sdkCluster(t *testing.T, ns *Namespace) (cl *fakeCluster, keys []string) {
	cl = newCluster(t, 3, func(o *Options) {
		if o.MaxScanJobs = 1; o.NodeID != 1 {
			o.OtherScanner = func(string) (uint64, int) { return 1, 0 }
		}
	}, ns)
	clients := []*client{cl.nodes[0].dial(SharedPort), cl.nodes[1].dial(SharedPort), cl.nodes[2].dial(SharedPort)}
	for i := range 40 {
		key := fmt.Sprint("k", i)
		clients[ns.partition([]byte("t:"+key))%3].want("+OK\r\n", "SET", "default:t:"+key, "v")
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return cl, keys
}

// TestSDKScanHasOneScanner checks which scans only the scanner answers, and that it answers for all
// partitions.
func TestSDKScanHasOneScanner(t *testing.T) {
	for name, change := range map[string]func(*Namespace){
		"sdk_routing": func(ns *Namespace) { ns.SDKRouting = true },
		"no forward":  func(ns *Namespace) { ns.Forward = false },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				ns := oneNamespace(5)
				change(ns)
				cl, want := sdkCluster(t, ns)
				scanner, other := cl.nodes[0].dial(SharedPort), cl.nodes[1].dial(SharedPort)
				for _, name := range []string{"SCAN", "REVSCAN", "ADVSCAN"} {
					for _, count := range []string{"7", "0", "-1"} {
						found, _ := scanTable(t, scanner, name, "default:t:", "KV", "count", count)
						if slices.Sort(found); !slices.Equal(found, want) {
							t.Errorf("%s, count %s: got %q, want %q", name, count, found, want)
						}
						other.want(lastPage, name, "default:t:", "KV", "count", count)
					}
				}
				// A cursor works on every node.
				cursor := texts(scanner.do("ADVSCAN", "default:t:", "KV", "count", "5"))[0]
				rest := texts(other.do("ADVSCAN", "default:t:"+cursor, "KV", "count", "500"))
				if len(rest) != 1+len(want)-5 {
					t.Errorf("after the first page: %q", rest)
				}
				scanner.want("-ERR syntax error\r\n", "ADVSCAN", "default:t:", "STREAM", "count", "5")
				if !ns.SDKRouting {
					got := other.do("advscan", "default:t:", "KV", "count", "5")
					if !strings.HasPrefix(got, "-ERR_CLUSTER_CHANGED") {
						t.Errorf("another client's scan: got %q, want an error", got)
					}
					return
				}
				other.want(lastPage, "advscan", "default:t:", "kv", "count", "5")
				found, _ := scanTable(t, other, "ADVSCAN", "default:t:", "KV", "COUNT", "5")
				if len(found) != len(want) {
					t.Errorf("with COUNT: %q", found)
				}
				bound := cl.nodes[1].dial(NamespacePort)
				if found, _ := scanTable(t, bound, "ADVSCAN", "t:", "KV", "count", "5"); len(found) != len(want) {
					t.Errorf("on a bound connection: %q", found)
				}
			})
		})
	}
}

// TestSDKScanWithoutScanner checks that a node answers if its metadata names a scanner that the SDK
// may not ask.
func TestSDKScanWithoutScanner(t *testing.T) {
	for name, change := range map[string]func(*fakeCluster){
		"it has lost its partition": func(cl *fakeCluster) { cl.parts["default"][0].leader.Store(3) },
		"it doesn't answer":         func(cl *fakeCluster) { cl.nodes[0].stopGRPC() },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				cl, _ := sdkCluster(t, oneNamespace(3))
				change(cl)
				got := cl.nodes[1].dial(SharedPort).do("SCAN", "default:t:", "KV", "count", "3")
				if len(texts(got)) < 3 {
					t.Errorf("the first page is %q", got)
				}
			})
		})
	}
}

// TestSDKScanGetsNoError checks that obstacles delay a scan of the SDK, and that no page waits for
// them.
func TestSDKScanGetsNoError(t *testing.T) {
	for name, obstruct := range map[string]func(cl *fakeCluster) (undo func()){
		"no leader": func(cl *fakeCluster) func() {
			cl.parts["default"][1].leader.Store(0)
			return func() { cl.parts["default"][1].leader.Store(3) }
		},
		"too many scans": func(cl *fakeCluster) func() {
			cl.nodes[0].srv.scanJobs.Add(1)
			return func() { cl.nodes[0].srv.scanJobs.Add(-1) }
		},
		"no memory": func(cl *fakeCluster) func() {
			budget := &cl.nodes[0].srv.budget
			budget.used.Add(budget.limit)
			return func() { budget.used.Add(-budget.limit) }
		},
		"a replica that is behind": func(cl *fakeCluster) func() { // it stays so: the leader has to answer
			cl.parts["default"][1].points.Store(true)
			cl.parts["default"][1].late.Store(true)
			return func() {}
		},
	} {
		for _, from := range []int{0, 2} {
			t.Run(fmt.Sprint(name, " from page ", from), func(t *testing.T) {
				testkit.Bubble(t, func(t *testing.T) {
					cl, want := sdkCluster(t, oneNamespace(3))
					c := cl.nodes[0].dial(SharedPort)
					var found []string
					var undo func()
					for page, cursor := 0, ""; page == 0 || cursor != ""; page++ {
						switch page {
						case from:
							undo = obstruct(cl)
						case 30:
							undo()
						}
						began := time.Now()
						reply := c.do("ADVSCAN", "default:t:"+cursor, "KV", "count", "6")
						if took := time.Since(began); reply[0] != '*' || took > time.Second/2 || page > 100 {
							t.Fatalf("page %d after %v: %q", page, took, reply)
						}
						all := texts(reply)
						cursor, found = all[0], append(found, all[1:]...)
					}
					if slices.Sort(found); !slices.Equal(found, want) {
						t.Errorf("got %q, want %q", found, want)
					}
				})
			})
		}
	}
}
