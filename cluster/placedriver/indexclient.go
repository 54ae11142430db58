package placedriver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// indexRequest is a request to a data node's /cluster/indexes/NAMESPACE.
type indexRequest struct {
	method, path string
	name         string // of the index, if the request is about one
	body         []byte
	within       time.Duration
	// repeated says that another node may have carried out the request.
	repeated bool
}

// askAnyNode sends a request to one data node after the other, until one answers it. It begins with
// those that answered the last survey, and among them with the leader of the first partition.
func (d *Driver) askAnyNode(ctx context.Context, ns *meta.NamespaceView, q indexRequest, answer any) error {
	s := d.survey.last.Load().with(d.opts.Meta.View())
	nodes := slices.DeleteFunc(s.view.LiveNodes(), func(n *meta.NodeView) bool { return n.Role != "" })
	rank := func(n *meta.NodeView) int {
		switch {
		case s.silent[n.ID] != nil:
			return 2
		case n.ID != s.leaderOf(&ns.Partitions[0]):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(nodes, func(a, b *meta.NodeView) int { return cmp.Compare(rank(a), rank(b)) })
	err := errors.New("none is live")
	for _, n := range nodes {
		if err = d.client.indexes(ctx, &n.Node, ns, q, answer); err == nil {
			return nil
		}
		why, answered := errors.AsType[*nodeRefusal](err)
		if answered && why.status != http.StatusMisdirectedRequest {
			return refuse(why.status, "%s", why.message)
		}
		if ctx.Err() != nil {
			break
		}
		if op, ok := errors.AsType[*net.OpError](err); !answered && (!ok || op.Op != "dial") {
			q.repeated = true
		}
	}
	return refuse(http.StatusServiceUnavailable, "no data node answers: %v", err)
}

// indexes sends a request with the namespace's password. The caller has checked that its own client
// may use the namespace.
func (c *client) indexes(ctx context.Context, n *meta.Node, ns *meta.NamespaceView, q indexRequest, answer any) error {
	params := url.Values{"name": {q.name}, "repeated": {strconv.FormatBool(q.repeated)}}
	target := "/cluster/indexes/" + url.PathEscape(ns.Name) + q.path + "?" + params.Encode()
	req := nodeapi.Request{Method: q.method, Target: target, Body: q.body}
	if ns.Password != "" {
		req.Login = url.UserPassword("", ns.Password)
	}
	return withoutURL(n, c.send(ctx, q.within, n, req, answer))
}
