package drills

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/virtual"
)

// httpPorts are those of the manual.
var httpPorts = map[string]int{"dc-a": 12380, "dc-b": 12480, "dc-c": 12580}

// cluster is dc-a, dc-b or dc-c.
type cluster struct {
	*virtual.Cluster
	clients []*redis.Client // by database; nil while it is down
	// backedUp says that today's last backup is of this cluster.
	backedUp bool
	// overrode says that it has grown with --allow-full-sync, and its links may not have caught up since.
	overrode bool
	// grown is the time of its last growth, and stopped that when its syncers were stopped for a failover.
	grown, stopped time.Time
	// successor is the target of its last switchover.
	successor *cluster
}

func (c *cluster) String() string { return c.ID }
func (c *cluster) alive() bool    { return c.clients != nil }

// layCables creates a site for each cluster.
func (d *drill) layCables() {
	d.network, d.sites = memnet.New(), map[string]*memnet.Host{}
	d.office = d.network.Host()
	for id := range httpPorts {
		site := d.network.Host()
		for _, other := range d.sites {
			d.network.Delay(site, other, d.delay)
		}
		d.sites[id] = site
	}
}

// clusters returns all clusters in the order of their ids.
func (d *drill) clusters() []*cluster { return d.others(nil) }

// others returns all clusters but one, in the same order.
func (d *drill) others(c *cluster) []*cluster {
	all := []*cluster{d.primary, d.standby, d.third}
	all = slices.DeleteFunc(all, func(o *cluster) bool { return o == nil || o == c })
	return slices.SortedFunc(slices.Values(all), func(a, b *cluster) int { return strings.Compare(a.ID, b.ID) })
}

// build creates an empty cluster.
func (d *drill) build(id string, partitions int) *cluster {
	port := httpPorts[id]
	c := &cluster{Cluster: &virtual.Cluster{
		ID: id, Host: d.sites[id], HTTP: fmt.Sprint("127.0.0.1:", port), GRPC: fmt.Sprint("127.0.0.1:", port+2),
		Nodes: 1, Partitions: partitions,
		Logger: slog.New(slog.NewTextHandler(d.story.of(id), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}}
	if slices.Contains(d.large, id) {
		c.Nodes = 3
	}
	var peers []string
	for _, peer := range []string{"dc-a", "dc-b", "dc-c"} {
		if d.sentinel && peer != id && (d.mesh || peer != "dc-c") {
			peers = append(peers, fmt.Sprint("127.0.0.1:", httpPorts[peer]))
		}
	}
	c.Peers = strings.Join(peers, ",")
	d.tell("%s is built with %d nodes and %d partitions", c, c.Nodes, c.Partitions)
	d.start(c)
	return c
}

func (d *drill) start(c *cluster) {
	d.tell("%s starts", c)
	c.Start(d.T)
	d.connect(c)
}

// connect gives a cluster new clients.
func (d *drill) connect(c *cluster) {
	c.clients = nil
	for db := range d.databases {
		c.clients = append(c.clients, c.Client(db))
	}
}

func (d *drill) stop(c *cluster) {
	d.tell("%s stops", c)
	c.clients = nil
	c.Stop()
}
