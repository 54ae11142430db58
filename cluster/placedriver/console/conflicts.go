package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/conflict"
)

// shownConflicts bounds the rows of the page.
const shownConflicts = 50

// conflictsPage is the data of the template "conflicts".
type conflictsPage struct {
	Rows []conflictRow // diverged keys first, then the newest first
	// More says that there are further rows. List is the command that prints all.
	More    bool
	List    string
	Missing []string
}

// dispute is a conflict, or a key together with all its conflicts.
type dispute struct {
	namespace string
	partition uint32
	diverged  *conflict.Diverged // nil if the key hasn't diverged, or not any more
	// records has the conflict, or those about the whole key. For a diverged key it may be empty.
	records []*conflict.Record
}

// whole reports whether the dispute is about the whole key.
func (d *dispute) whole() bool { return d.diverged != nil || d.last().NeedsWholeKey() }

func (d *dispute) last() *conflict.Record { return d.records[len(d.records)-1] }

// head returns the dispute's summary, as that of a diverged key.
func (d *dispute) head() conflict.Diverged {
	if d.diverged != nil {
		return *d.diverged
	}
	r := d.last()
	return conflict.Diverged{ID: r.ID, Key: r.Key, Source: r.Source.Cluster, Reason: r.Reason, LastAt: r.DecidedAt}
}

func (c *Console) conflicts(v *visit) (any, error) {
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return nil, err
	}
	cluster := client.New(client.Options{
		Nodes: nodes, GRPC: c.dialOptions(), AskWithin: askWithin, Patience: time.Second,
	})
	defer cluster.Close()
	p := &conflictsPage{
		List: shell.Command("zankv-repair", "conflicts", "list", "--nodes", nodes[0], "--namespace", v.ns.Name),
	}
	disputes := c.readDisputes(v, cluster, p)
	if len(disputes) > 0 {
		judge := c.newJudge(v, cluster)
		defer judge.close()
		p.Rows = judge.rows(disputes)
	}
	return p, nil
}

// readDisputes reads the conflict logs of the visit's family, and notes in p what it leaves out.
func (c *Console) readDisputes(v *visit, cluster *client.Client, p *conflictsPage) (all []dispute) {
	ctx, cancel := context.WithTimeout(c.callContext(v.Context(), v), 3*askWithin)
	defer cancel()
	var unread []string
	var why error
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for _, name := range v.family() {
		for number := range uint32(len(v.view.Namespaces[name].Partitions)) {
			asking.Go(func() error {
				found, cut, err := disputesOf(ctx, cluster, name, number)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					unread, why = append(unread, fmt.Sprintf("%s-%d", name, number)), err
				}
				all = append(all, found...)
				slices.SortFunc(all, byUrgency)
				all, p.More = all[:min(len(all), shownConflicts)], p.More || cut || len(all) > shownConflicts
				return nil
			})
		}
	}
	_ = asking.Wait() // no question returns an error
	if slices.Sort(unread); why != nil {
		p.Missing = []string{fmt.Sprintf("The conflict logs of %s: %v", some(unread), why)}
	}
	return all
}

func byUrgency(a, b dispute) int {
	if (a.diverged == nil) != (b.diverged == nil) {
		if a.diverged != nil {
			return -1
		}
		return 1
	}
	x, y := a.head(), b.head()
	return cmp.Or(cmp.Compare(y.LastAt, x.LastAt), slices.Compare(x.Key, y.Key))
}

// disputesOf reads the first diverged keys and conflicts of a partition. cut says that there may be more.
func disputesOf(ctx context.Context, cluster *client.Client, namespace string, number uint32,
) (all []dispute, cut bool, err error) {
	call := client.Call{Namespace: namespace, Partition: number, Within: askWithin}
	err = cluster.AtLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		all, cut = nil, false
		for _, diverged := range []bool{true, false} {
			rows, err := listRows(ctx, n, &replaypb.ListRequest{
				Namespace: namespace, Partition: number, Filter: &replaypb.Filter{Diverged: diverged},
				Limit: shownConflicts + 1,
			})
			if err != nil {
				return err
			}
			cut = cut || len(rows) > shownConflicts
			for _, r := range rows {
				record, key, err := conflict.Row(r.Id, r.Value)
				if err != nil {
					return err
				}
				all = addRow(all, dispute{namespace: namespace, partition: number, diverged: key}, record)
			}
		}
		return nil
	})
	return all, cut, err
}

// addRow adds the diverged key d, or the record, to the disputes. A record joins the dispute about its whole key.
func addRow(all []dispute, d dispute, record *conflict.Record) []dispute {
	if record == nil {
		return append(all, d)
	}
	i := slices.IndexFunc(all, func(known dispute) bool {
		head := known.head()
		joins := known.diverged != nil || known.whole() && record.NeedsWholeKey()
		return joins && slices.Equal(head.Key, record.Key) && head.Source == record.Source.Cluster
	})
	if i < 0 {
		i, all = len(all), append(all, d)
	}
	all[i].records = append(all[i].records, record)
	return all
}

func listRows(ctx context.Context, n client.Node, req *replaypb.ListRequest) (rows []*replaypb.Row, err error) {
	stream, err := replaypb.NewConflictsClient(n.Conn).List(ctx, req)
	for err == nil {
		var part *replaypb.ListResponse
		part, err = stream.Recv()
		rows = append(rows, part.GetRows()...)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return rows, err
}
