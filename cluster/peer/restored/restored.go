// Package restored handles the mark of a namespace that was filled from a backup before its first link.
//
// Restored keys are new writes, so a link would prefer them to another cluster's newer data. Marked
// partitions refuse every link until the content is kept or discarded. Each call can be repeated.
// cluster/partition/intake/DESIGN.md has the reasons.
package restored

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

const (
	callWithin = 20 * time.Second
	atOnce     = 16 // partitions
)

// Namespace is a namespace of a cluster, or one of its databases.
type Namespace struct {
	Cluster *client.Client
	Name    string
}

// State sums up some partitions.
type State struct {
	Partitions, Marked int
	// Keys counts those of the marked partitions.
	Keys int64
	// Used says that a partition has or had content, or is being restored.
	Used bool
}

type method func(replaypb.RestoredClient, context.Context, *replaypb.RestoredRequest,
	...grpc.CallOption) (*replaypb.RestoredResponse, error)

// Mark marks the partitions of one database. It reports whether all of them took the mark.
func (n Namespace) Mark(ctx context.Context) (bool, error) {
	var s State
	err := n.eachPartition(ctx, replaypb.RestoredClient.Mark, &s)
	return s.Marked == s.Partitions, err
}

// Read returns the state of all databases.
func (n Namespace) Read(ctx context.Context) (State, error) {
	return n.eachDatabase(ctx, replaypb.RestoredClient.Read)
}

// Keep lets the content of all databases replicate as new writes.
func (n Namespace) Keep(ctx context.Context) error {
	_, err := n.eachDatabase(ctx, replaypb.RestoredClient.Release)
	return err
}

// Discard empties the marked databases, so that a link can fill them. All marks stay until all
// partitions are empty, because the link of the first partition carries the libraries of all.
func (n Namespace) Discard(ctx context.Context) error {
	if _, err := n.eachDatabase(ctx, replaypb.RestoredClient.Discard); err != nil {
		return err
	}
	return n.Keep(ctx)
}

// Home returns the namespace that a database belongs to.
func (n Namespace) Home(ctx context.Context) (Namespace, error) {
	top, err := n.Cluster.Recent(ctx, n.Name)
	if err != nil {
		return n, err
	}
	return Namespace{n.Cluster, client.DatabaseOf(top, n.Name).Home}, nil
}

// Refusal returns the error of a link that waits for the decision, or nil if a partition has no mark.
func (n Namespace) Refusal(ctx context.Context, partition uint32) (*changefeed.Error, error) {
	at, err := n.call(ctx, replaypb.RestoredClient.Read, partition)
	if err != nil || !at.Marked {
		return nil, err
	}
	top, err := n.Cluster.Recent(ctx, n.Name)
	if err != nil {
		return nil, err
	}
	n.Name = client.DatabaseOf(top, n.Name).Home
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeTargetRefused, Action: n.Choice(top.Cluster),
		What: fmt.Sprintf("namespace %s of cluster %s was filled from a backup, "+
			"which would overwrite newer data in the other cluster", n.Name, top.Cluster),
	}, nil
}

// Choice names the two commands that decide. cluster is the id of the namespace's cluster.
func (n Namespace) Choice(cluster string) string {
	command := fmt.Sprintf("zankv-repair restored --nodes %s --namespace %s --no-confirm",
		shell.Word(strings.Join(n.Cluster.Nodes(), ",")), n.Name)
	return fmt.Sprintf("if the other cluster has the current data, delete all that was restored or written in %[1]s "+
		"with `%[2]s --discard`; if %[1]s has it, let its keys overwrite the other cluster's with `%[2]s --keep`",
		cluster, command)
}

func (n Namespace) eachDatabase(ctx context.Context, m method) (s State, err error) {
	top, err := n.Cluster.Topology(ctx, n.Name)
	if err != nil {
		return s, err
	}
	for _, d := range client.Databases(top, n.Name) {
		if err := (Namespace{n.Cluster, d.Name}).eachPartition(ctx, m, &s); err != nil {
			return s, err
		}
	}
	return s, nil
}

// eachPartition adds the answers of a database's partitions to s.
func (n Namespace) eachPartition(ctx context.Context, m method, s *State) error {
	top, err := n.Cluster.Topology(ctx, n.Name)
	if err != nil {
		return err
	}
	answers := make([]*replaypb.RestoredResponse, len(top.Partitions))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, p := range top.Partitions {
		group.Go(func() (err error) {
			answers[i], err = n.call(ctx, m, p.Number)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, a := range answers {
		s.Partitions++
		if s.Used = s.Used || a.Used || a.Marked; a.Marked {
			s.Marked, s.Keys = s.Marked+1, s.Keys+a.Keys
		}
	}
	return nil
}

func (n Namespace) call(ctx context.Context, m method, partition uint32) (at *replaypb.RestoredResponse, err error) {
	req := &replaypb.RestoredRequest{Namespace: n.Name, Partition: partition}
	call := client.Call{Namespace: n.Name, Partition: partition, Within: callWithin}
	err = n.Cluster.AtLeader(ctx, call, func(ctx context.Context, node client.Node) (err error) {
		at, err = m(replaypb.NewRestoredClient(node.Conn), ctx, req)
		return err
	})
	if status.Code(err) == codes.Unimplemented { // an earlier release has no marks, and may have any content
		return &replaypb.RestoredResponse{Used: true}, nil
	}
	return at, err
}
