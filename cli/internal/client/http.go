package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/client"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// httpWithin bounds a node's answer. The node itself asks the leaders of all partitions for up to
// 10 seconds.
const httpWithin = 20 * time.Second

// errPartly is returned to anyNode with an answer that lacks some partitions.
var errPartly = errors.New("some partitions have no leader that answers")

// anyNode calls ask with the HTTP addresses of the live nodes until it returns nil. The node that has answered
// last comes first, which saves the round trip for the topology. After errPartly from any node, anyNode returns
// nil. namespace may be "".
func (c *Cluster) anyNode(ctx context.Context, namespace, route string, ask func(address string) error) error {
	var tried, failed []string
	partly := false
	try := func(address string) bool {
		if slices.Contains(tried, address) {
			return false
		}
		err := ask(address)
		if err == nil {
			c.answered.Store(&address)
		}
		tried, failed = append(tried, address), append(failed, fmt.Sprintf("%s: %v", address, err))
		partly = partly || errors.Is(err, errPartly)
		return err == nil
	}
	if last := c.answered.Load(); last != nil && try(*last) {
		return nil
	}
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	for _, n := range client.Serving(top) {
		if n.Http != "" && try(n.Http) {
			return nil
		}
	}
	if partly || ctx.Err() != nil {
		return ctx.Err()
	}
	return failure.New(failure.Unavailable, "check that the nodes run, and that their HTTP port (12380 by "+
		"default) can be reached from here",
		"no node of cluster %s answered %s: %s", top.Cluster, route, strings.Join(failed, "; "))
}

// HTTP returns the address of the node that has last answered about roles, or a placeholder.
func (c *Cluster) HTTP() string { return *cmp.Or(c.answered.Load(), new("NODE:12380")) }

func (c *Cluster) api(timeout time.Duration) nodeapi.Client {
	return nodeapi.Client{HTTP: c.nodes.HTTP(), Timeout: timeout}
}

// call sends a request to a node's HTTP API and decodes the JSON answer, whatever the status.
func (c *Cluster) call(ctx context.Context, method, address, path string, into any) (status int, err error) {
	resp, err := c.api(httpWithin).Do(ctx, nodeapi.Request{Method: method, Address: address, Target: path})
	if err != nil {
		return 0, err
	}
	if err := json.Unmarshal(resp.Body, into); err != nil {
		return resp.StatusCode, fmt.Errorf("status %d: %w", resp.StatusCode, err)
	}
	return resp.StatusCode, nil
}

// Clock is how far a node's wall clock is ahead of the local one, accurate to about a second.
type Clock struct {
	Node  string
	Ahead time.Duration
}

// Clocks compares the clocks of the nodes that answer with the local one, by the Date header of
// their HTTP answers.
func (c *Cluster) Clocks(ctx context.Context) ([]Clock, error) {
	top, err := c.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	var all []Clock
	for _, n := range top.Nodes {
		if n.Alive && n.Http != "" {
			if ahead, err := c.clock(ctx, n.Http); err == nil {
				all = append(all, Clock{n.Http, ahead})
			}
		}
	}
	return all, ctx.Err()
}

func (c *Cluster) clock(ctx context.Context, address string) (time.Duration, error) {
	before := time.Now()
	resp, err := c.api(askWithin).Do(ctx, nodeapi.Request{Address: address, Target: "/ping"})
	if err != nil {
		return 0, err
	}
	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0, err
	}
	// The Date header has whole seconds.
	return date.Add(time.Second / 2).Sub(before.Add(time.Since(before) / 2)), nil
}
