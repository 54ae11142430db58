package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// httpWithin bounds a node's answer. The node itself asks the leaders of all partitions for up to
// 10 seconds.
const httpWithin = 20 * time.Second

// Roles returns the roles of a namespace's partitions.
func (c *Cluster) Roles(ctx context.Context, namespace string) (*nodeapi.Roles, error) {
	return c.roles(ctx, http.MethodGet, url.Values{"namespace": {namespace}})
}

// SetRole lets only the syncer write to a namespace, or clients too. It may be repeated. A nil
// error means that all partitions were switched.
func (c *Cluster) SetRole(ctx context.Context, namespace string, syncerOnly bool) (*nodeapi.Roles, error) {
	return c.setRole(ctx, namespace, syncerOnly, url.Values{})
}

// Promote is SetRole for a cluster that becomes the namespace's only primary. generation must be above those
// of the other clusters; 0 only opens it.
func (c *Cluster) Promote(ctx context.Context, namespace string, generation int64) (*nodeapi.Roles, error) {
	query := url.Values{}
	if generation != 0 {
		query.Set("generation", fmt.Sprint(generation))
	}
	return c.setRole(ctx, namespace, false, query)
}

func (c *Cluster) setRole(ctx context.Context, namespace string, syncerOnly bool, query url.Values,
) (*nodeapi.Roles, error) {
	query.Set("namespace", namespace)
	query.Set("enable", fmt.Sprint(syncerOnly))
	r, err := c.roles(ctx, http.MethodPost, query)
	if err == nil && (!r.Complete || r.SyncerWriteOnly != syncerOnly) {
		err = failure.New(failure.Unavailable, "repeat it", "POST /synceronly?enable=%v of namespace %s in cluster %s: not all partitions were switched. %s", syncerOnly, namespace, c, r.Message)
	}
	return r, err
}

// roles asks the nodes one after the other until one has reached the leaders of all partitions. If
// none has, it returns an incomplete answer.
func (c *Cluster) roles(ctx context.Context, method string, query url.Values) (*nodeapi.Roles, error) {
	top, err := c.Topology(ctx, query.Get("namespace"))
	if err != nil {
		return nil, err
	}
	var partly *nodeapi.Roles
	var failed []string
	for _, n := range top.Nodes {
		if !n.Alive || n.Http == "" {
			continue
		}
		var r nodeapi.Roles
		status, err := c.call(ctx, method, n.Http, "/synceronly?"+query.Encode(), &r)
		switch {
		case err == nil && status == http.StatusOK:
			return &r, nil
		case err == nil && len(r.Partitions) > 0:
			partly = &r
		case err == nil:
			err = fmt.Errorf("status %d: %s", status, r.Message)
		}
		failed = append(failed, fmt.Sprintf("%s: %v", n.Http, err))
	}
	if partly != nil {
		return partly, nil
	}
	return nil, failure.New(failure.Unavailable, "check that the nodes run, and that their HTTP port (12380 by "+
		"default) can be reached from here",
		"no node of cluster %s answered %s /synceronly: %s", top.Cluster, method, strings.Join(failed, "; "))
}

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
