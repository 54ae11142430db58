package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	sdk "github.com/youzan/go-zanredisdb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// sdkCluster is a cluster with a namespace for each way in which the original SDK is served.
type sdkCluster struct {
	*processes.Cluster
	lookup string // a placement driver that doesn't lead
}

const (
	sdkGateway   = "plain"  // made by the original's request: the SDK gets a gateway
	sdkRouted    = "routed" // with sdk_routing and a password
	sdkNoForward = "direct"
	sdkPassword  = "secret"
)

// TestOriginalSDK runs youzan/go-zanredisdb against nodes and placement drivers.
func TestOriginalSDK(t *testing.T) {
	t.Parallel()
	c := startSDKCluster(t)
	for _, ns := range []string{sdkGateway, sdkRouted, sdkNoForward} {
		t.Run(ns, func(t *testing.T) {
			c.spread(t, ns)
			client, before := c.client(t, ns, 1), c.passedOn(t)
			sdkCommands(t, client, ns)
			if n := c.passedOn(t) - before; (n > 0) != (ns == sdkGateway) {
				t.Errorf("%d commands went to another node than their leader", n)
			}
			c.scanner(t, ns)
			sdkTableScans(t, client)
			sdkElementScans(t, client)
		})
	}
	t.Run("password", func(t *testing.T) {
		for password, want := range map[string]string{"": "NOAUTH", "wrong": "WRONGPASS"} {
			client := c.connect(t, sdk.Conf{Namespace: sdkRouted, Password: password, TendInterval: 1})
			_, err := client.KVGet("t", []byte("k000"))
			if err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("password %q: got %v, want %s", password, err, want)
			}
		}
	})
	t.Run("leaders move", func(t *testing.T) { sdkLeadersMove(t, c) })
	t.Run("long pipelines", func(t *testing.T) {
		for partition, n := range c.Nodes {
			c.lead(t, sdkNoForward, n, partition)
		}
		sdkLongPipelines(t, c.client(t, sdkNoForward, 1), sdkNoForward)
	})
	t.Run("failover", func(t *testing.T) { sdkFailover(t, c) })
}

func startSDKCluster(t *testing.T) *sdkCluster {
	c := &sdkCluster{Cluster: ownCluster(t, processes.Options{
		Nodes: 3, Partitions: 1, Replicas: 1, Drivers: 2,
		Configure: steadyLeaders,
	})}
	var leading *processes.Driver
	testkit.Await(t, "a driver that leads", func() (err error) {
		leading, err = c.LeadingDriver(t.Context())
		return err
	})
	c.lookup = c.Drivers[1-slices.Index(c.Drivers, leading)].Address
	c.createNamespaces(t, leading.Address, 3)
	return c
}

func (c *sdkCluster) createNamespaces(t *testing.T, driver string, partitions int) {
	for ns, settings := range map[string]string{
		sdkGateway:   "",
		sdkRouted:    "&sdk_routing=true&password=" + sdkPassword,
		sdkNoForward: "&partition_hash=murmur3&forward=false",
	} {
		path := fmt.Sprintf("/cluster/namespace/create?partition_num=%d&replicator=3&namespace=%s", partitions, ns+settings)
		testkit.Await(t, "namespace "+ns, func() error { return post(t, driver, path) })
	}
}

func post(t *testing.T, addr, path string) error {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr+path, nil)
	must(t, path, err)
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusOK {
		err = fmt.Errorf("POST %s: %s", path, r.Status)
	}
	return errors.Join(err, r.Body.Close())
}

// leaders waits until the driver names a leader for each partition, and returns them.
func (c *sdkCluster) leaders(t *testing.T, ns string) (leaders []*processes.Node) {
	testkit.Await(t, "the leaders of "+ns, func() error {
		var answer struct {
			Partitions map[int]struct {
				Leader struct {
					Port string `json:"redis_port"`
				}
			}
		}
		if err := processes.GetJSON(t.Context(), c.lookup, "/query/"+ns, &answer); err != nil {
			return err
		}
		leaders = nil
		for p := range len(answer.Partitions) {
			leads := func(n *processes.Node) bool { return port(n.Redis()) == answer.Partitions[p].Leader.Port }
			i := slices.IndexFunc(c.Nodes, leads)
			if i < 0 {
				return fmt.Errorf("partition %d has none", p)
			}
			leaders = append(leaders, c.Nodes[i])
		}
		return nil
	})
	return leaders
}

// client returns an SDK that knows the present leaders, and asks for news every so many seconds.
// Every client gives the password, as a namespace without one has to accept that.
func (c *sdkCluster) client(t *testing.T, ns string, tendInterval int64) *sdk.ZanRedisClient {
	c.leaders(t, ns)
	return c.connect(t, sdk.Conf{Namespace: ns, Password: sdkPassword, TendInterval: tendInterval})
}

func (c *sdkCluster) connect(t *testing.T, conf sdk.Conf) *sdk.ZanRedisClient {
	conf.LookupList = []string{c.lookup}
	conf.DialTimeout, conf.ReadTimeout, conf.WriteTimeout = testkit.Patience, testkit.Patience, testkit.Patience
	client, err := sdk.NewZanRedisClient(&conf)
	must(t, "the SDK", err)
	client.Start()
	t.Cleanup(client.Stop)
	testkit.Eventually(t, "the SDK's partitions", func() bool { return len(client.Stats()) > 0 })
	return client
}

var passedOnLines = regexp.MustCompile(`(?m)^(?:forwarded_requests|confirmed_reads):(\d+)`)

// passedOn returns how many commands the nodes have forwarded, or answered after a question to the
// leader.
func (c *sdkCluster) passedOn(t *testing.T) (sum int) {
	for _, n := range c.Nodes {
		info, err := plain(t, n.Redis()).Info(t.Context(), "stats").Result()
		lines := passedOnLines.FindAllStringSubmatch(info, -1)
		if err != nil || len(lines) != 2 {
			t.Fatalf("INFO stats: %v: %s", err, info)
		}
		for _, line := range lines {
			count, _ := strconv.Atoi(line[1])
			sum += count
		}
	}
	return sum
}

// scanner waits until the leaders have seen each other's announcements, so that only one of them
// begins a scan of the SDK. It returns that node, or nil for the namespace that has none.
func (c *sdkCluster) scanner(t *testing.T, ns string) *processes.Node {
	if ns == sdkGateway {
		return nil
	}
	var begin []*processes.Node
	testkit.Eventually(t, "one scanner of "+ns, func() bool {
		begin = nil
		for _, n := range c.leaders(t, ns) {
			conn := single(t, n.Redis())
			must(t, "AUTH", conn.Do(t.Context(), "AUTH", sdkPassword).Err())
			page, err := conn.Do(t.Context(), "ADVSCAN", ns+":t:", "KV", "count", 1).Slice()
			must(t, "ADVSCAN", errors.Join(err, conn.Close()))
			if page[0] != "" && !slices.Contains(begin, n) {
				begin = append(begin, n)
			}
		}
		return len(begin) == 1
	})
	return begin[0]
}

// spread sees to it that a namespace has at least two leading nodes.
func (c *sdkCluster) spread(t *testing.T, ns string) {
	if leaders := slices.Compact(c.leaders(t, ns)); len(leaders) == 1 {
		c.lead(t, ns, c.Nodes[(leaders[0].Number+1)%len(c.Nodes)], 2)
	}
}

// lead makes a node the leader of partitions.
func (c *sdkCluster) lead(t *testing.T, ns string, to *processes.Node, partitions ...int) {
	var info struct {
		ID int `json:"node_id"`
	}
	must(t, "/info", processes.GetJSON(t.Context(), to.HTTP(), "/info", &info))
	testkit.Await(t, to.Name+" to lead "+ns, func() (err error) {
		for p, n := range c.leaders(t, ns) {
			if n != to && slices.Contains(partitions, p) {
				refusal := post(t, n.HTTP(), fmt.Sprintf("/cluster/leader/transfer/%s-%d?to=%d", ns, p, info.ID))
				err = errors.Join(fmt.Errorf("%s leads partition %d", n.Name, p), refusal)
			}
		}
		return err
	})
}

// sdkLeadersMove scans while the leaders move to nodes that the SDK doesn't take for leaders.
func sdkLeadersMove(t *testing.T, c *sdkCluster) {
	const never = 3600
	for _, ns := range []string{sdkGateway, sdkNoForward} {
		c.lead(t, ns, c.Nodes[0], 0, 1, 2)
		client := c.client(t, ns, never)
		cursor, first, err := client.AdvScan("KV", "t", 30, nil)
		must(t, "the first page", err)
		c.lead(t, ns, c.Nodes[1], 0, 1, 2)
		rest := sdkPages(t, cursor, func(at []byte) ([]byte, [][]byte, error) {
			return client.AdvScan("KV", "t", 90, at)
		})
		wantSDKKeys(t, ns+": a scan that began before the change", append(first, rest...))
		wantSDKKeys(t, ns+": a scan with the former leaders", drain(client.KVScanChannel("t", nil)))

		// Without forwarding, the error makes the SDK ask for the leaders.
		must(t, ns+": SET with the former leaders", client.KVSet("u", []byte("k"), []byte("v")))
	}
}

// sdkFailover kills a leader in the middle of a scan. The scan has to wait for the election, and
// the SDK has to find the new leaders.
func sdkFailover(t *testing.T, c *sdkCluster) {
	scanner, leaders := c.scanner(t, sdkRouted), c.leaders(t, sdkRouted)
	victim := leaders[slices.IndexFunc(leaders, func(n *processes.Node) bool { return n != scanner })]
	c.lead(t, sdkGateway, victim, 0, 1, 2)
	clients := map[string]*sdk.ZanRedisClient{
		sdkRouted: c.client(t, sdkRouted, 1), sdkGateway: c.client(t, sdkGateway, 1),
	}

	keys := clients[sdkRouted].AdvScanChannel("KV", "t", nil)
	first := <-keys // the SDK asks for the second page when most of the first one was taken
	cursor, begun, err := wholePage(clients[sdkGateway], nil)
	must(t, "a page by DoRedis", err)
	victim.Kill()
	wantSDKKeys(t, "a scan during the failover", append(drain(keys), first))

	for ns, client := range clients {
		for _, key := range sdkKeys()[:12] {
			testkit.Await(t, "a write to "+ns, func() error { return client.KVSet("u", []byte(key), []byte("v")) })
		}
		wantSDKValues(t, client, ns)
		wantSDKKeys(t, ns+": a scan after the failover", drain(client.AdvScanChannel("KV", "t", nil)))
	}
	rest := sdkPages(t, cursor, func(at []byte) ([]byte, [][]byte, error) {
		return wholePage(clients[sdkGateway], at)
	})
	wantSDKKeys(t, "a scan by DoRedis whose node died", append(begun, rest...))
}

// wholePage asks for a page in the way that the manual recommends, because it hides no error.
func wholePage(client *sdk.ZanRedisClient, cursor []byte) (next []byte, keys [][]byte, err error) {
	reply, err := client.DoRedis("ADVSCAN", []byte("t:"), true, sdkGateway+":t:"+string(cursor), "KV", "COUNT", 90)
	if err != nil {
		return nil, nil, err
	}
	page := reply.([]any)
	for _, key := range page[1].([]any) {
		keys = append(keys, key.([]byte))
	}
	return page[0].([]byte), keys, nil
}
