package faults

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// consoleShows waits until a page of the console has all the texts.
func consoleShows(c *Cluster, path string, texts ...string) {
	c.T.Helper()
	c.Await("the console", func() error {
		var page string
		if err := c.Driver.Call(http.MethodGet, path, &page); err != nil {
			return err
		}
		for _, text := range texts {
			if !strings.Contains(page, text) {
				return fmt.Errorf("%s lacks %q: %s", path, text, page)
			}
		}
		return nil
	})
}

func TestConsoleShowsWhatIsWrong(t *testing.T) {
	tags := []map[string]string{{"dc_info": "east"}, {"dc_info": "<west>"}, {"dc_info": "north"}}
	Run(t, Options{Tags: tags}, func(c *Cluster) {
		c.Green()
		consoleShows(c, "/", "Healthy", ">east</th>", ">&lt;west&gt;</th>", `class="cell ok" title=`)

		down := c.Followers(0)[0]
		down.Kill()
		consoleShows(c, "/", "node-down", "systemctl start zankv", fmt.Sprintf("(node %d)", down.ID()),
			`class="cell warning" title=`, `id="nodes-up">2<`)
		consoleShows(c, "/console/partitions", fmt.Sprintf("%d away", down.ID()))
		consoleShows(c, "/console/changefeeds", "Incomplete", fmt.Sprintf("node %d is down", down.ID()))

		c.Leader(0).Kill()
		consoleShows(c, "/", "Needs attention", `class="cell critical" title=`, `id="led">0<`)
		consoleShows(c, "/console/conflicts", "Incomplete", "The conflict logs of default-0")
		consoleShows(c, "/console/changefeeds", "Links of default-0: no leader answers")
		consoleShows(c, "/console/keys", "Keys of default-0: no leader answers")
	})
}

// The statistics of a namespace include its databases. A history is that of one database.
func TestConsoleShowsDatabases(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Green()
		c.Nodes[0].Must("SET", "orders:1", "in-the-first")
		second := c.Nodes[0].library(namespacePort, redis.Options{DB: 1})
		c.Must(second.MSet(c.T.Context(), "orders:1", "in-the-second", "carts:1", "").Err())

		consoleShows(c, "/console/keys?namespace=default", "default_db1", "carts", "orders")
		for namespace, value := range map[string]string{"default": "in-the-first", "default_db1": "in-the-second"} {
			var page string
			c.Must(c.Driver.Call(http.MethodGet, "/console/history?key=orders:1&namespace="+namespace, &page))
			if !strings.Contains(page, value) || strings.Count(page, "in-the-") != 1 {
				c.T.Errorf("the history in %s should show only %s: %s", namespace, value, page)
			}
		}
	})
}

func TestConsoleShowsSteps(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Green()
		leaving, joining := c.Followers(0)[0], c.Add(nil)
		c.Must(joining.Call(http.MethodPost, "/rsynclimit?limit=64", nil))
		c.Nodes[0].Must("SET", "k", strings.Repeat("v", 1<<20))
		c.Driver.Drain(leaving)
		consoleShows(c, "/", "Running steps", fmt.Sprintf("move from %d to %d", leaving.ID(), joining.ID()), "draining")
	})
}
