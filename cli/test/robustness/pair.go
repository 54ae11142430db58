package robustness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// Shared is a namespace that exists in both clusters, each with its own number of partitions.
type Shared struct {
	Name string
	// Partitions are the numbers of partitions in A and in B.
	Partitions [2]int
	// Policy is the conflict policy, or "" for the default.
	Policy string
}

// Pair is two clusters that know nothing of each other, and the syncers between them: two processes
// for each active direction.
type Pair struct {
	// Clusters are A and B. Direction 0 is from A to B, direction 1 is from B to A.
	Clusters [2]*processes.Cluster
	Shared   []Shared
	// Link connects the syncers with both clusters.
	Link *processes.Link
	// Syncers are by direction. An inactive direction has none.
	Syncers [2][]*processes.Process
}

// PairOptions configure a pair. Both clusters have the same number of nodes and replicas.
type PairOptions struct {
	processes.Binaries
	Dir             string
	Nodes, Replicas int
	Shared          []Shared
	// Env and Configure are those of processes.Options, by cluster.
	Env       func(cluster, node int) []string
	Configure func(cluster int) processes.Configure
}

// pairIDs are the clusters' ids.
var pairIDs = [2]string{"dc-a", "dc-b"}

// StartPair runs two clusters and creates their namespaces. Kill ends them, even if StartPair
// fails.
func StartPair(ctx context.Context, o PairOptions) (p *Pair, err error) {
	p = &Pair{Shared: o.Shared}
	if p.Link, err = processes.NewLink(); err != nil {
		return p, err
	}
	for i, id := range pairIDs {
		if err := p.startCluster(ctx, &o, i, id); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (p *Pair) startCluster(ctx context.Context, o *PairOptions, i int, id string) (err error) {
	dir := filepath.Join(o.Dir, id)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("robustness: %w", err)
	}
	first := o.Shared[0]
	opts := processes.Options{
		Binaries: o.Binaries, Dir: dir, ClusterID: id, Nodes: o.Nodes, Replicas: o.Replicas,
		Namespace: first.Name, Partitions: first.Partitions[i], NamespaceFlags: first.flags(),
	}
	for _, s := range o.Shared[1:] {
		opts.Further = append(opts.Further, s.Name)
	}
	if o.Env != nil {
		opts.Env = func(node int) []string { return o.Env(i, node) }
	}
	if o.Configure != nil {
		opts.Configure = o.Configure(i)
	}
	c, err := processes.Start(ctx, opts)
	if err != nil {
		return err
	}
	p.Clusters[i] = c
	for _, s := range o.Shared[1:] {
		flags := append([]string{"--partitions", strconv.Itoa(s.Partitions[i]), "--replicas", strconv.Itoa(o.Replicas)}, s.flags()...)
		if _, err := c.CreateNamespace(ctx, s.Name, flags...); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shared) flags() []string {
	if s.Policy == "" {
		return nil
	}
	return []string{"--conflict-policy", s.Policy}
}

// Carry starts two syncers for a direction.
func (p *Pair) Carry(direction int, flags ...string) error {
	from, to := p.Clusters[direction], p.Clusters[1-direction]
	var names []string
	for _, s := range p.Shared {
		names = append(names, s.Name)
	}
	for i := range 2 {
		s := processes.NewSyncer(processes.SyncerOptions{
			Name: fmt.Sprintf("syncer-%s-%s-%d", from.ClusterID, to.ClusterID, i), Dir: filepath.Dir(from.Dir),
			From: from, To: to, Namespaces: names, Link: p.Link, Flags: flags,
		})
		if err := s.Start(); err != nil {
			return err
		}
		p.Syncers[direction] = append(p.Syncers[direction], s)
	}
	return nil
}

// Kill kills all processes.
func (p *Pair) Kill() {
	for _, both := range p.Syncers {
		for _, s := range both {
			s.Kill()
		}
	}
	for _, c := range p.Clusters {
		if c != nil {
			c.Kill()
		}
	}
	if p.Link != nil {
		_ = p.Link.Close()
	}
}

// Stop ends everything in order. It returns an error if a log has an alarm.
func (p *Pair) Stop(ctx context.Context) error {
	for _, both := range p.Syncers {
		for _, s := range both {
			if err := s.Stop(ctx); err != nil {
				return err
			}
			if err := s.Alarm(); err != nil {
				return err
			}
		}
	}
	for _, c := range p.Clusters {
		if err := c.Stop(ctx); err != nil {
			return err
		}
		if err := c.Alarms(); err != nil {
			return err
		}
	}
	return nil
}

// Logs returns the ends of all logs.
func (p *Pair) Logs() string {
	var logs []string
	for _, both := range p.Syncers {
		for _, s := range both {
			logs = append(logs, s.LogTail())
		}
	}
	for _, c := range p.Clusters {
		if c != nil {
			logs = append(logs, c.Logs())
		}
	}
	return strings.Join(logs, "\n")
}

// AwaitEqual returns when all replicas of each namespace agree and both clusters have the same
// content, according to checksums of hash slots. It returns how long this took.
func (p *Pair) AwaitEqual(ctx context.Context, namespaces ...Shared) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	began := time.Now()
	for _, s := range namespaces {
		err := wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error { return p.compare(ctx, s) }))
		if err != nil {
			return 0, fmt.Errorf("robustness: namespace %s isn't equal in both clusters: %w", s.Name, err)
		}
	}
	return time.Since(began), nil
}

func (p *Pair) compare(ctx context.Context, s Shared) error {
	var by basis
	for i, c := range p.Clusters {
		if err := by.raiseAll(ctx, c, s.Name, s.Partitions[i]); err != nil {
			return fmt.Errorf("%s: %w", c.ClusterID, err)
		}
	}
	var sums [2]map[string]string
	for i, c := range p.Clusters {
		var err error
		if sums[i], err = by.sums(ctx, c, s.Name, s.Partitions[i]); err != nil {
			return fmt.Errorf("%s: %w", c.ClusterID, err)
		}
	}
	return compareSums(sums)
}

// SameContent compares a namespace's content in both clusters as clients read it, key by key, with
// expiries.
func (p *Pair) SameContent(ctx context.Context, namespace string) (map[string]Entry, error) {
	var contents [2]map[string]Entry
	for i, c := range p.Clusters {
		var err error
		if contents[i], err = ReadStore(ctx, c.Nodes[0].Bound(namespace)); err != nil {
			return nil, err
		}
	}
	for _, key := range differing(contents, time.Now()) {
		return nil, fmt.Errorf("robustness: %s, key %s: %+v in one cluster, %+v in the other", namespace, key, contents[0][key], contents[1][key])
	}
	return contents[0], nil
}

// differing returns the keys that differ, except those that expire about now.
func differing(contents [2]map[string]Entry, now time.Time) (keys []string) {
	for i, content := range contents {
		for key, e := range content {
			other, ok := contents[1-i][key]
			if ok && (other == e || i == 1) || e.ExpireAt != 0 && e.ExpireAt < now.Add(near).UnixMilli() {
				continue
			}
			keys = append(keys, key)
		}
	}
	return keys
}

// differences returns an error that names one differing key of each namespace, as clients see it.
func (p *Pair) differences(ctx context.Context) error {
	var errs []error
	for _, s := range p.Shared {
		if _, err := p.SameContent(ctx, s.Name); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// AwaitCarried writes a marker to each of the given partitions of one cluster, or to all if none is
// given. It returns how long the markers took to reach the other cluster.
func (p *Pair) AwaitCarried(ctx context.Context, s Shared, direction int, partitions ...int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	from := patientClient(p.Clusters[direction].Nodes[0], s.Name)
	defer from.Close()
	to := patientClient(p.Clusters[1-direction].Nodes[0], s.Name)
	defer to.Close()
	keys, err := MarkerKeys(ctx, from, s.Partitions[direction])
	if err != nil {
		return 0, err
	}
	if len(partitions) > 0 {
		all := keys
		keys = nil
		for _, n := range partitions {
			keys = append(keys, all[n])
		}
	}
	m, err := Mark(ctx, from, keys)
	if err != nil {
		return 0, err
	}
	want, err := strconv.ParseInt(m.Value, 10, 64) // or a later value, from a concurrent call
	if err != nil {
		return 0, err
	}
	began := time.Now()
	for _, key := range keys {
		err := wait.Until(ctx, func(ctx context.Context) error {
			got, err := to.Get(ctx, key).Int64()
			if err == nil && got < want {
				err = fmt.Errorf("robustness: %s is %d, want %d", key, got, want)
			}
			return err
		})
		if err != nil {
			return 0, fmt.Errorf("robustness: what is written to %s doesn't come to %s: %w", p.Clusters[direction].ClusterID, p.Clusters[1-direction].ClusterID, err)
		}
	}
	return time.Since(began), nil
}

// StopCarrying kills the syncers of a direction.
func (p *Pair) StopCarrying(direction int) {
	for _, s := range p.Syncers[direction] {
		s.Kill()
	}
	p.Syncers[direction] = nil
}

// awaitTrouble returns when the changefeed from A to B reports a trouble with this code.
func (p *Pair) awaitTrouble(ctx context.Context, s Shared, code changefeed.Code) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	o := &Operator{Binary: p.Clusters[0].CDC, Nodes: p.Clusters[0].GRPCAddrs()}
	return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		feed, err := o.Query(ctx, fmt.Sprintf("sync-%s-to-%s", s.Name, p.Clusters[1].ClusterID))
		if err == nil && (feed.Trouble == nil || feed.Trouble.Code != code) {
			err = fmt.Errorf("robustness: the trouble of %s is %+v, want %s", feed.ID, feed.Trouble, code)
		}
		return err
	}))
}

// boundTo returns a function that connects clients to a namespace's own port on any node.
func boundTo(c *processes.Cluster, namespace string) func(node, kind int) *Client {
	return func(node, kind int) *Client { return Dial(c.Nodes[node%len(c.Nodes)].Bound(namespace), "", 2+kind%2) }
}

// Adopt declares both clusters equal as they are, so no full sync copies the existing content.
func (p *Pair) Adopt(ctx context.Context, direction int) error {
	from, err := equal.Dial(p.Clusters[direction].GRPCAddrs())
	if err != nil {
		return err
	}
	to, err := equal.Dial(p.Clusters[1-direction].GRPCAddrs())
	if err != nil {
		return errors.Join(err, from.Close())
	}
	for _, s := range p.Shared {
		if _, adopting := equal.Adopt(ctx, from, to, s.Name, equal.AdoptOptions{}); adopting != nil {
			err = errors.Join(err, fmt.Errorf("robustness: %s: %w", s.Name, adopting))
		}
	}
	return errors.Join(err, from.Close(), to.Close())
}
