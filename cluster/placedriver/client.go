package placedriver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// askWithin bounds a question to a data node, changeWithin a change of a raft group.
	askWithin    = 3 * time.Second
	changeWithin = 30 * time.Second
	// maxAnswer bounds the size of a node's answer.
	maxAnswer = 64 << 20
)

// client asks data nodes.
type client struct{ http *http.Client }

// bearer adds the operator's token to requests.
type bearer struct {
	next  http.RoundTripper
	token string
}

// RoundTrip implements http.RoundTripper.
func (b bearer) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context()) // a RoundTripper may not change the request
	req.Header.Add("Authorization", "Bearer "+b.token)
	return b.next.RoundTrip(req)
}

// groups returns the raft groups of a node's replicas, of all namespaces if namespace is "".
func (c *client) groups(
	ctx context.Context, n *meta.Node, namespace string, leadersOnly bool,
) (all []nodeapi.RaftGroup, err error) {
	query := url.Values{"leader_only": {strconv.FormatBool(leadersOnly)}}
	if namespace != "" {
		query.Set("namespace", namespace)
	}
	err = c.ask(ctx, n, "/raft/stats?"+query.Encode(), &all)
	return all, err
}

func (c *client) stats(ctx context.Context, n *meta.Node, leadersOnly bool) (s nodeapi.Stats, err error) {
	err = c.ask(ctx, n, "/stats?top_n=false&leader_only="+strconv.FormatBool(leadersOnly), &s)
	return s, err
}

// allReady reports whether the node has opened all of its replicas.
func (c *client) allReady(ctx context.Context, n *meta.Node) bool {
	return c.ask(ctx, n, "/node/allready", nil) == nil
}

// The changes of a raft group: a replica joins without a vote, gets a vote, or leaves.
const (
	addLearner = "/cluster/node/addlearner"
	addVoter   = "/cluster/node/add"
	removeNode = "/cluster/node/remove"
)

// change asks a partition's leader to change its raft group.
func (c *client) change(ctx context.Context, leader *meta.Node, path string, m nodeapi.MemberChange) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return c.send(ctx, changeWithin, leader, nodeapi.Request{Method: http.MethodPost, Target: path, Body: body}, nil)
}

// transfer asks a partition's leader to hand the leadership to another node.
func (c *client) transfer(ctx context.Context, leader *meta.Node, id meta.PartitionID, to meta.NodeID) error {
	target := fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", id, to)
	return c.send(ctx, changeWithin, leader, nodeapi.Request{Method: http.MethodPost, Target: target}, nil)
}

func (c *client) ask(ctx context.Context, n *meta.Node, path string, answer any) error {
	return c.send(ctx, askWithin, n, nodeapi.Request{Target: path}, answer)
}

// exchange sends one request, and returns the answer whatever its status.
func (c *client) exchange(
	ctx context.Context, within time.Duration, n *meta.Node, r nodeapi.Request,
) (*nodeapi.Answer, error) {
	r.Address, r.Node = nodeapi.Address(n), n.ID
	return nodeapi.Client{HTTP: c.http, Timeout: within, Limit: maxAnswer}.Do(ctx, r)
}

// nodeRefusal is a node's answer with another status than 200.
type nodeRefusal struct {
	node          meta.NodeID
	status        int
	path, message string
}

func (r *nodeRefusal) Error() string {
	return fmt.Sprintf("node %d refuses %s: %s", r.node, r.path, r.message)
}

// send sends one request, and decodes an answer with status 200. answer may be nil.
func (c *client) send(ctx context.Context, within time.Duration, n *meta.Node, r nodeapi.Request, answer any) error {
	a, err := c.exchange(ctx, within, n, r)
	if a == nil {
		return fmt.Errorf("node %d: %w", n.ID, err)
	}
	path := a.Request.URL.Path
	switch {
	case a.StatusCode != http.StatusOK:
		return &nodeRefusal{node: n.ID, path: path, status: a.StatusCode, message: cmp.Or(a.Message(), a.Status)}
	case answer == nil:
		return nil
	}
	if err = cmp.Or(err, json.Unmarshal(a.Body, answer)); err != nil {
		return fmt.Errorf("node %d: %s: %w", n.ID, path, err)
	}
	return nil
}

// withoutURL removes a long URL from an error of send.
func withoutURL(n *meta.Node, err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("node %d: %w", n.ID, failed.Err)
	}
	return err
}
