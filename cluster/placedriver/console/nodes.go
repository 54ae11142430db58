package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	askedAtOnce = 32
	askWithin   = 5 * time.Second
	maxAnswer   = 64 << 20
)

// dataNodes returns the live nodes that aren't learners.
func dataNodes(view *meta.View) []*meta.NodeView {
	return slices.DeleteFunc(slices.Clone(view.LiveNodes()), func(n *meta.NodeView) bool { return n.Role != "" })
}

// grpcAddresses returns those of the live nodes, or an error if there are none.
func grpcAddresses(view *meta.View) (all []string, err error) {
	for _, n := range dataNodes(view) {
		all = append(all, net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(n.GRPCPort)))
	}
	if all == nil {
		return nil, errors.New("no data node is running")
	}
	return all, nil
}

// dialOptions returns the options for gRPC connections to the own cluster.
func (c *Console) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{c.opts.Dial.Option(), direct.PinTo(c.opts.ClusterID)}
}

// askAll sends a GET to all live nodes, with the login of a visit if v isn't nil. It calls take with one
// answer at a time, and returns a sentence for each node that gave none.
func askAll[T any](ctx context.Context, c *Console, v *visit, target string,
	parse func(io.Reader) (T, error), take func(meta.NodeID, T),
) (missing []string) {
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for _, n := range dataNodes(c.opts.Meta.View()) {
		asking.Go(func() error {
			answer, err := ask(ctx, c.opts.HTTP, v, &n.Node, target, parse)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, fmt.Sprintf("node %d: %v", n.ID, err))
			} else {
				take(n.ID, answer)
			}
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	view := c.opts.Meta.View()
	for id, n := range view.Nodes {
		if !n.Live && view.HasReplicas(id) {
			missing = append(missing, fmt.Sprintf("node %d is down", id))
		}
	}
	slices.Sort(missing)
	return missing
}

// unled returns a sentence about the partitions of the visit's family that have no leader, if there are
// any. Nodes answer only for the partitions that they lead, so none of them would miss these.
func (c *Console) unled(v *visit, what string) []string {
	cluster, err := c.opts.Driver.Cluster(v.Context())
	if err != nil {
		return []string{"The partitions' leaders: " + err.Error()}
	}
	family := v.family()
	var missing tablestats.Missing
	for _, p := range cluster.Partitions {
		if p.Leader == 0 && slices.Contains(family, p.ID.Namespace) {
			missing.Add("no leader answers", p.ID.String())
		}
	}
	return gaps(what, missing)
}

func ask[T any](ctx context.Context, web *http.Client, v *visit, n *meta.Node, target string,
	parse func(io.Reader) (T, error),
) (answer T, err error) {
	req := nodeapi.Request{Address: nodeapi.Address(n), Node: n.ID, Target: target}
	if user, password, ok := v.login(); ok {
		req.Login = url.UserPassword(user, password)
	}
	a, err := nodeapi.Client{HTTP: web, Timeout: askWithin, Limit: maxAnswer}.Do(ctx, req)
	if failed, ok := errors.AsType[*url.Error](err); ok { // its text has the long URL
		err = failed.Err
	}
	if err != nil {
		return answer, err
	}
	if a.StatusCode != http.StatusOK {
		return answer, errors.New(strings.TrimSpace(a.Status + " " + a.Message()))
	}
	return parse(bytes.NewReader(a.Body))
}

func fromJSON[T any](r io.Reader) (value T, err error) {
	err = json.NewDecoder(r).Decode(&value)
	return value, err
}

// OperatorUser is the name under which a browser's user gives the operator's token as a password.
const OperatorUser = "@operator"

// login returns the visitor's login for a namespace. The nodes need it from a driver that is only in
// their "allow". v may be nil.
func (v *visit) login() (user, password string, ok bool) {
	if v == nil {
		return "", "", false
	}
	user, password, ok = v.BasicAuth()
	return user, password, ok && user != OperatorUser
}

// callContext returns the context of gRPC calls for a visit.
func (c *Console) callContext(ctx context.Context, v *visit) context.Context {
	if user, password, ok := v.login(); ok {
		ctx = metadata.AppendToOutgoingContext(ctx, direct.UserKey, user, direct.PasswordKey, password)
	}
	if c.opts.Token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+c.opts.Token)
	}
	return ctx
}
