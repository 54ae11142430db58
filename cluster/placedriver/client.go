package placedriver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/meta"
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

// groupReport is what a replica says about its raft group in GET /raft/stats.
type groupReport struct {
	Partition string `json:"partition"`
	Stat      struct {
		ID       uint64              `json:"id"`
		Term     uint64              `json:"term"`
		Commit   uint64              `json:"commit"`
		Applied  uint64              `json:"applied"`
		Lead     uint64              `json:"lead"`
		Progress map[uint64]follower `json:"progress"`
	} `json:"raft_stat"`
	// Conf is nil if the node runs a release that can't change groups.
	Conf *struct {
		Index    uint64   `json:"index"`
		Voters   []uint64 `json:"voters"`
		Learners []uint64 `json:"learners"`
	} `json:"conf"`
	Known *knowledge `json:"known_metadata"` // nil for earlier releases
	// Indexes is a digest of the definitions of secondary indexes, or "" if the node doesn't tell it.
	Indexes string `json:"index_digest"`
}

// follower is a replica's progress, as its leader sees it.
type follower struct {
	Match  uint64 `json:"match"`
	State  string `json:"state"`
	Active bool   `json:"active"`
	Unfit  bool   `json:"unfit"` // it refuses to lead
}

// nodeStats is the part of GET /stats that placement needs.
type nodeStats struct {
	Disk struct {
		Size int64 `json:"size"`
		Free int64 `json:"free"`
	} `json:"disk"`
	Stats struct {
		Partitions []struct {
			Name     string `json:"name"`
			Disk     int64  `json:"disk_bytes_usage"`
			Incoming int64  `json:"incoming_bytes"`
		} `json:"ns_stats"`
	} `json:"stats"`
}

// groups returns the raft groups of a node's replicas, of all namespaces if namespace is "".
func (c *client) groups(ctx context.Context, n *meta.Node, namespace string, leadersOnly bool) (all []groupReport, err error) {
	query := url.Values{"leader_only": {strconv.FormatBool(leadersOnly)}}
	if namespace != "" {
		query.Set("namespace", namespace)
	}
	err = c.ask(ctx, n, "/raft/stats?"+query.Encode(), &all)
	return all, err
}

func (c *client) stats(ctx context.Context, n *meta.Node, leadersOnly bool) (s nodeStats, err error) {
	err = c.ask(ctx, n, "/stats?top_n=false&leader_only="+strconv.FormatBool(leadersOnly), &s)
	return s, err
}

// allReady reports whether the node has opened all of its replicas.
func (c *client) allReady(ctx context.Context, n *meta.Node) bool {
	return c.ask(ctx, n, "/node/allready", nil) == nil
}

// membership is a change of a raft group, in the form that data nodes accept. Term and ConfIndex
// are those of the configuration on which the change was decided.
type membership struct {
	Group     string      `json:"group_name"`
	GroupID   uint64      `json:"group_id"`
	Node      meta.NodeID `json:"node_id"`
	Replica   uint64      `json:"id"`
	Term      uint64      `json:"term"`
	ConfIndex uint64      `json:"conf_index"`
}

// The changes of a raft group: a replica joins without a vote, gets a vote, or leaves.
const (
	addLearner = "/cluster/node/addlearner"
	addVoter   = "/cluster/node/add"
	removeNode = "/cluster/node/remove"
)

// change asks a partition's leader to change its raft group.
func (c *client) change(ctx context.Context, leader *meta.Node, path string, m membership) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return c.do(ctx, changeWithin, http.MethodPost, leader, path, body, nil)
}

// transfer asks a partition's leader to hand the leadership to another node.
func (c *client) transfer(ctx context.Context, leader *meta.Node, id meta.PartitionID, to meta.NodeID) error {
	return c.do(ctx, changeWithin, http.MethodPost, leader, fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", id, to), nil, nil)
}

func (c *client) ask(ctx context.Context, n *meta.Node, path string, answer any) error {
	return c.do(ctx, askWithin, http.MethodGet, n, path, nil, answer)
}

// do sends one request. answer may be nil.
func (c *client) do(ctx context.Context, within time.Duration, method string, n *meta.Node, path string, body []byte, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, urlOf(n, path), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	return c.send(n, req, answer)
}

// exchange sends one request, and returns the answer whatever its status.
func (c *client) exchange(ctx context.Context, method string, n *meta.Node, path string, body []byte) (int, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, urlOf(n, path), bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return resp.StatusCode, answer, err
}

func urlOf(n *meta.Node, path string) string {
	return "http://" + net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(n.HTTPPort)) + path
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

func (c *client) send(n *meta.Node, req *http.Request, answer any) error {
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("node %d: %w", n.ID, err)
	}
	defer resp.Body.Close()
	limited := io.LimitReader(resp.Body, maxAnswer)
	if resp.StatusCode != http.StatusOK {
		var why struct {
			Message string `json:"message"`
		}
		if json.NewDecoder(limited).Decode(&why) != nil || why.Message == "" {
			why.Message = resp.Status
		}
		return &nodeRefusal{node: n.ID, path: req.URL.Path, status: resp.StatusCode, message: why.Message}
	}
	if answer == nil {
		return nil
	}
	if err := json.NewDecoder(limited).Decode(answer); err != nil {
		return fmt.Errorf("node %d: %s: %w", n.ID, req.URL.Path, err)
	}
	return nil
}
