package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Ask returns the cluster's answer to a question, as canvass.Ask finds it. ask runs for several nodes at once.
func Ask[T any](ctx context.Context, c *Client, ask func(context.Context, Node) (T, error)) (value T, err error) {
	answers, err := canvass.Ask(ctx, &c.list, question(c, ask))
	if err != nil {
		return value, err
	}
	return answers[0].Value, nil
}

// question returns a question for any node. A node that has a doubt is also asked for the others, because it may be
// the only one that was given.
func question[T any](c *Client, ask func(context.Context, Node) (T, error)) canvass.Question[T] {
	return func(ctx context.Context, address string) (value T, err error) {
		err = c.At(ctx, address, c.o.AskWithin, func(ctx context.Context, n Node) (err error) {
			value, err = ask(ctx, n)
			if direct.SpeakerOf(ctx).Doubt != "" || errors.Is(err, canvass.ErrIncomplete) {
				c.maybeLearnFrom(ctx, n)
			}
			return err
		})
		return value, err
	}
}

// maybeLearnFrom asks a node for the others, unless some are known or the node may be of another cluster.
func (c *Client) maybeLearnFrom(ctx context.Context, n Node) {
	if len(c.learned()) > 0 || c.list.Pin.Cluster() == "" && len(c.o.Nodes) > 1 {
		return
	}
	ctx, _ = direct.WithSpeaker(ctx) // the answer keeps its own
	if top, err := c.askTopology(ctx, n, ""); err == nil {
		c.list.Pin.Learn(top.Cluster)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.nodes = top.Nodes
	}
}

// probe asks a node for its cluster. A refusal is an answer too, because the caller may have other rights.
func (c *Client) probe(ctx context.Context, n Node) (cluster string, err error) {
	top, err := c.askTopology(ctx, n, "")
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return "", err
	}
	return top.GetCluster(), nil
}

// learned returns the live nodes of the last topology. A node that has started without etcd knows of none, and then
// all count.
func (c *Client) learned() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := slices.ContainsFunc(c.mu.nodes, (*replaypb.Node).GetAlive)
	for _, n := range c.mu.nodes {
		if (n.Alive || !known) && n.Grpc != "" && len(all) < maxLearned {
			all = append(all, n.Grpc)
		}
	}
	return all
}

// Order returns the addresses of the nodes for a change, a healthy one first. It takes a round trip.
func (c *Client) Order(ctx context.Context) ([]string, error) { return c.list.Order(ctx) }

// Any makes a change that may be repeated. It calls one node after the other, in their Order, until a call succeeds
// or ctx ends. If all calls fail, the error is Unanswered.
func (c *Client) Any(ctx context.Context, do func(context.Context, Node) error) error {
	order, err := c.Order(ctx)
	if err != nil {
		return err
	}
	var failed Unanswered
	for _, address := range order {
		err := c.At(ctx, address, c.o.AskWithin, do)
		if err == nil {
			return nil
		}
		if failed = append(failed, &NodeError{Address: address, Err: err}); ctx.Err() != nil {
			break
		}
	}
	return failed
}

// Serving returns the nodes of a topology that run: first the one that has answered, then the leaders, then the other
// live ones. A node may be live and cut off, or serve without etcd.
func Serving(top *replaypb.TopologyResponse) []*replaypb.Node {
	const speaks, leads, lives, away = 0, 1, 2, 3
	leaders := map[string]bool{}
	for _, p := range top.GetPartitions() {
		leaders[p.Leader] = true
	}
	rank := func(n *replaypb.Node) int {
		switch {
		case n.Id == top.Speaker && n.Id != 0:
			return speaks
		case leaders[n.Grpc]:
			return leads
		case n.Alive:
			return lives
		}
		return away
	}
	all := slices.DeleteFunc(slices.Clone(top.GetNodes()), func(n *replaypb.Node) bool { return rank(n) == away })
	slices.SortStableFunc(all, func(a, b *replaypb.Node) int { return cmp.Compare(rank(a), rank(b)) })
	return all
}

// Partitions asks the feed's service for a namespace's partitions.
func (c *Client) Partitions(ctx context.Context, namespace string) ([]*feedpb.Partition, error) {
	return Ask(ctx, c, func(ctx context.Context, n Node) ([]*feedpb.Partition, error) {
		resp, err := feedpb.NewFeedClient(n.Conn).Partitions(ctx, &feedpb.PartitionsRequest{Namespace: namespace})
		unled := func(p *feedpb.Partition) bool { return p.Leader == "" }
		if err == nil && (len(resp.Partitions) == 0 || slices.ContainsFunc(resp.Partitions, unled)) {
			err = canvass.ErrIncomplete
		}
		return resp.GetPartitions(), err
	})
}
