package nodeapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/meta"
)

// Client sends requests to nodes. It is safe for concurrent use.
type Client struct {
	HTTP *http.Client // from package direct
	// Timeout bounds a call of Do. If it is 0, only the context does.
	Timeout time.Duration
	// Limit is the number of bytes after which Do cuts an answer's body. 0 means 16 MiB.
	Limit int64
}

// Request is a request to one node.
type Request struct {
	Method  string        // "" means GET
	Address string        // host:port
	Node    meta.NodeID   // the data node that it is meant for; 0 if that isn't known
	Target  string        // the escaped path, with the query
	Body    []byte        // JSON, or nil
	Login   *url.Userinfo // for a namespace with a password, or nil
}

// Answer is a response whose body has been read and closed.
type Answer struct {
	*http.Response
	Body []byte
}

// Message returns the reason of a Refusal, or "" if the body is none.
func (a *Answer) Message() string {
	var r Refusal
	_ = json.Unmarshal(a.Body, &r) // a node without the route answers in plain text
	return r.Message
}

// Address returns the host and port of a node's HTTP API.
func Address(n *meta.Node) string { return net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(n.HTTPPort)) }

// Do sends a request and returns the answer, whatever its status. If the body breaks off, Do returns
// both the answer and an error.
func (c Client) Do(ctx context.Context, r Request) (*Answer, error) {
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	resp, err := c.Stream(ctx, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, cmp.Or(c.Limit, 16<<20)))
	return &Answer{resp, body}, err
}

// Stream sends a request without Timeout and Limit. The caller reads and closes the body.
func (c Client) Stream(ctx context.Context, r Request) (*http.Response, error) {
	ctx = direct.ToNode(ctx, uint64(r.Node))
	req, err := http.NewRequestWithContext(ctx, r.Method, "http://"+r.Address+r.Target, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	if r.Body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if password, ok := r.Login.Password(); ok {
		req.SetBasicAuth(r.Login.Username(), password)
	}
	return c.HTTP.Do(req)
}

const (
	// PeerTimeout bounds one request of a node to another. An entry must be committed within it.
	PeerTimeout = 5 * time.Second
	// maxPeerReply bounds the bytes read of the answer.
	maxPeerReply = 64 << 10
)

// AskPeer sends a node's request to another node, and decodes an answer with status 200 into got.
func AskPeer(ctx context.Context, client *http.Client, method string, node *meta.NodeView, path string,
	query url.Values, got any) error {
	target := url.URL{Path: path, RawQuery: query.Encode()}
	c := Client{HTTP: client, Timeout: PeerTimeout, Limit: maxPeerReply}
	a, err := c.Do(ctx, Request{Method: method, Address: Address(&node.Node), Node: node.ID, Target: target.String()})
	switch {
	case a == nil:
		return fmt.Errorf("node %d: %w", node.ID, err)
	case err != nil:
		return fmt.Errorf("node %d: %s: %w", node.ID, path, err)
	case a.StatusCode != http.StatusOK:
		return fmt.Errorf("node %d: %s: %s: %.400s", node.ID, path, a.Status, a.Body)
	}
	if err := json.Unmarshal(a.Body, got); err != nil {
		return fmt.Errorf("node %d: %s: its answer can't be read: %w", node.ID, path, err)
	}
	return nil
}
