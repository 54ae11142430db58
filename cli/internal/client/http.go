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
)

// httpWithin bounds a node's answer. The node itself asks the leaders of all partitions for up to
// 10 seconds.
const httpWithin = 20 * time.Second

// Role says whether clients may write to a partition, or only the syncer.
type Role struct {
	Partition  string `json:"partition"`
	SyncerOnly bool   `json:"syncer_write_only"`
	// Position is the position of the last switch; "" if there never was one. The role applies to
	// everything after it.
	Position string `json:"position"`
	Error    string `json:"error"`
}

// Roles has the roles of a namespace's partitions.
type Roles struct {
	Message string `json:"message"`
	// SyncerOnly is true if clients can write to no partition. Complete is true if all partitions
	// answered and have the same role.
	SyncerOnly bool   `json:"syncer_write_only"`
	Complete   bool   `json:"complete"`
	Partitions []Role `json:"partitions"`
}

// Closed reports whether clients can write to no partition, Open whether they can write to all.
func (r *Roles) Closed() bool { return r.Complete && r.SyncerOnly }
func (r *Roles) Open() bool   { return r.Complete && !r.SyncerOnly }

// Roles returns the roles of a namespace's partitions.
func (c *Cluster) Roles(ctx context.Context, namespace string) (*Roles, error) {
	return c.roles(ctx, http.MethodGet, url.Values{"namespace": {namespace}})
}

// SetRole lets only the syncer write to a namespace, or clients too. It may be repeated. A nil
// error means that all partitions were switched.
func (c *Cluster) SetRole(ctx context.Context, namespace string, syncerOnly bool) (*Roles, error) {
	r, err := c.roles(ctx, http.MethodPost, url.Values{"namespace": {namespace}, "enable": {fmt.Sprint(syncerOnly)}})
	if err == nil && (!r.Complete || r.SyncerOnly != syncerOnly) {
		err = failure.New(failure.Unavailable, "repeat it", "POST /synceronly?enable=%v of namespace %s in cluster %s: not all partitions were switched. %s", syncerOnly, namespace, c, r.Message)
	}
	return r, err
}

// roles asks the nodes one after the other until one has reached the leaders of all partitions. If
// none has, it returns an incomplete answer.
func (c *Cluster) roles(ctx context.Context, method string, query url.Values) (*Roles, error) {
	top, err := c.Topology(ctx, query.Get("namespace"))
	if err != nil {
		return nil, err
	}
	var partly *Roles
	var failed []string
	for _, n := range top.Nodes {
		if !n.Alive || n.Http == "" {
			continue
		}
		var r Roles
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
	return nil, failure.New(failure.Unavailable, "see that the nodes run, and that their HTTP port (12380 by default) can be reached from here",
		"no node of cluster %s answered %s /synceronly: %s", top.Cluster, method, strings.Join(failed, "; "))
}

// call sends a request to a node's HTTP API and decodes the JSON answer, whatever the status.
func (c *Cluster) call(ctx context.Context, method, address, path string, into any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, httpWithin)
	defer cancel()
	resp, body, err := c.nodes.HTTP(ctx, method, address, path)
	if err != nil {
		return 0, err
	}
	if err := json.Unmarshal(body, into); err != nil {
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
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	before := time.Now()
	resp, _, err := c.nodes.HTTP(ctx, http.MethodGet, address, "/ping")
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
