package drills

import (
	"fmt"
	"log/slog"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/virtual"
)

// cluster is dc-a or dc-b, on the manual's ports.
type cluster struct {
	*virtual.Cluster
	clients []*redis.Client // by database; nil while it is down
	// backedUp says that today's last backup is of this cluster.
	backedUp bool
}

func (c *cluster) String() string { return c.ID }
func (c *cluster) alive() bool    { return c.clients != nil }

// build creates an empty cluster.
func (d *drill) build(id string, partitions int) *cluster {
	port := map[string]int{"dc-a": 12380, "dc-b": 12480}[id]
	c := &cluster{Cluster: &virtual.Cluster{
		ID: id, Host: d.host, HTTP: fmt.Sprint("127.0.0.1:", port), GRPC: fmt.Sprint("127.0.0.1:", port+2),
		Partitions: partitions,
		Logger:     slog.New(slog.NewTextHandler(d.story.of(id), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}}
	if d.topic != "" { // only then it can move
		c.Partitions = d.primary.Partitions
	}
	if d.sentinel {
		c.Peers = swapClusters.Replace(c.HTTP)
	}
	d.tell("%s is built with %d partitions", c, c.Partitions)
	d.start(c)
	return c
}

func (d *drill) start(c *cluster) {
	d.tell("%s starts", c)
	c.Start(d.T)
	for db := range d.databases {
		c.clients = append(c.clients, c.Client(db))
	}
}

func (d *drill) stop(c *cluster) {
	d.tell("%s stops", c)
	c.clients = nil
	c.Stop()
}
