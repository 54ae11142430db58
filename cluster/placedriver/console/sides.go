package console

import (
	"bytes"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/conflict"
)

// conflictRow shows a dispute.
type conflictRow struct {
	Namespace, Key, Element string
	At                      time.Time
	Diverged                bool
	Settled                 bool   // the key isn't diverged, and both clusters have the same content
	Why                     string // a sentence
	Changed                 bool   // the key was written here after the conflict
	Sides                   [2]side
}

type side struct {
	Title, Version string
	Content        []string
	// Command makes this side the key's content. If there is none, Instead says why.
	Command, Instead string
	other            string // the nodes of the other cluster, if the command needs them
}

// judge adds to disputes what their keys hold now, and the commands that resolve them. It shows no command that
// zankv-repair would refuse as things stand.
type judge struct {
	ctx    context.Context // for this cluster
	cancel context.CancelFunc
	self   string
	here   *client.Client
	peers  *peers
	closed map[string]bool // namespaces that clients can't write to
}

func (c *Console) newJudge(v *visit, here *client.Client) *judge {
	j := &judge{self: c.opts.ClusterID, here: here, peers: c.peersOf(v), closed: map[string]bool{}}
	if cluster, err := c.opts.Driver.Cluster(v.Context()); err == nil {
		for _, p := range cluster.Partitions {
			j.closed[p.ID.Namespace] = j.closed[p.ID.Namespace] || p.Closed
		}
	}
	j.ctx, j.cancel = context.WithTimeout(c.callContext(v.Context(), v), askWithin)
	return j
}

func (j *judge) close() {
	j.cancel()
	j.peers.close()
}

func (j *judge) rows(disputes []dispute) []conflictRow {
	rows := make([]conflictRow, len(disputes))
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for i := range disputes {
		asking.Go(func() error {
			rows[i] = j.row(&disputes[i])
			return nil
		})
	}
	_ = asking.Wait() // a side that can't be read says so
	return rows
}

func (j *judge) row(d *dispute) conflictRow {
	head := d.head()
	row := conflictRow{
		Namespace: d.namespace, Key: string(head.Key), At: time.Unix(0, head.LastAt), Diverged: d.diverged != nil,
		Why: explain(d, j.self),
	}
	now := readKey(j.ctx, j.here, d.namespace, d.partition, head.Key)
	theirs := j.peers.readKey(head.Source, d.namespace, head.Key)
	row.Settled = !row.Diverged && now != nil && theirs != nil && bytes.Equal(now.Digest, theirs.Digest)
	if d.whole() {
		j.compareKeys(&row, d, now, theirs)
	} else {
		j.compareWrites(&row, d, now)
	}
	for i, name := range []string{"here", "there"} {
		if s := &row.Sides[i]; s.Instead == "" {
			s.Command = j.command(d, name, s.other, row.Changed)
		}
	}
	return row
}

// compareKeys shows the whole key as each cluster has it now.
func (j *judge) compareKeys(row *conflictRow, d *dispute, now, theirs *comparepb.State) {
	head := d.head()
	here, there := &row.Sides[0], &row.Sides[1]
	*here = side{Title: "In " + j.self + ", this cluster", Content: keyContent(now)}
	*there = side{Title: "In " + head.Source, other: j.peers.nodes(head.Source)}
	if j.closed[d.namespace] { // the key is written in the other cluster then
		here.other = there.other
	}
	if row.Settled {
		const same = "There is nothing to choose."
		there.Content, here.Instead, there.Instead = here.Content, same, same
		return
	}
	row.Changed = lastWrite(now) > head.LastAt
	if theirs != nil {
		there.Content = keyContent(theirs)
	} else {
		there.Title = "Held back from " + head.Source
		there.Content = append(heldBack(d.records), "(the console can't read the key in "+head.Source+")")
	}
	if there.other == "" {
		there.Instead = "No link from here names the nodes of " + head.Source + ". To keep this side, run " +
			j.command(d, "there", "", row.Changed) + ", with one of them in --other."
		if j.closed[d.namespace] {
			here.Instead = closedHere
		}
	}
}

const closedHere = "This cluster is closed to clients. Write the key in the cluster that they write to."

// compareWrites shows the two writes that the conflict log has kept.
func (j *judge) compareWrites(row *conflictRow, d *dispute, now *comparepb.State) {
	r := d.last()
	if r.Register == conflict.RegisterElement {
		row.Element = text(string(r.Sub))
	}
	row.Changed = registerWritten(j.ctx, j.here, d, r) > max(r.Here.Version.Time, r.There.Version.Time)
	stands := &r.Here
	if r.Action == conflict.Overwrite {
		stands = &r.There
	}
	for i, s := range []*conflict.Side{&r.Here, &r.There} {
		shown := side{
			Title:   []string{"Was stored in " + j.self, "Came from " + r.Source.Cluster}[i],
			Version: versionOf(s), Content: content(s, r),
		}
		switch partial := len(s.Digest) > 0 || s.Count > uint64(len(s.Parts)); {
		case j.closed[d.namespace]:
			shown.Instead = closedHere
		case partial && (s != stands || row.Changed):
			shown.Instead = "The conflict log doesn't have all of this content. The key's history may have it."
		case s.ExpireAt != 0 && s.ExpireAt < time.Now().UnixMilli():
			shown.Instead = "This content has expired."
		case r.Register == conflict.RegisterExpiry && now != nil && now.Type == 0:
			shown.Instead = "The key is gone."
		}
		row.Sides[i] = shown
	}
}

func (j *judge) command(d *dispute, side, other string, changed bool) string {
	head := d.head()
	words := []string{
		"zankv-repair", "conflicts", "apply", shortID(head.ID), "--side", side,
		"--nodes", j.here.Nodes()[0], "--namespace", d.namespace,
	}
	if other != "" {
		words = append(words, "--other", other)
	}
	if changed {
		words = append(words, "--force")
	}
	return shell.Command(words...)
}

func shortID(id conflict.ID) string { return id.String()[:12] }

// lastWrite returns the time of a key's latest write, in ns since 1970.
func lastWrite(s *comparepb.State) int64 {
	return slices.Max([]int64{s.GetVersion().GetTime(), s.GetFloor().GetTime(), s.GetExpiry().GetTime()})
}

// previewBytes bounds what is read of a key.
const previewBytes = 1024

// readKey returns the state of a key, or nil if its leader doesn't tell it.
func readKey(ctx context.Context, cluster *client.Client, namespace string, partition uint32, key []byte,
) (state *comparepb.State) {
	_ = cluster.AtLeader(ctx, client.Call{Namespace: namespace, Partition: partition, Within: askWithin},
		func(ctx context.Context, n client.Node) error {
			resp, err := comparepb.NewCompareClient(n.Conn).States(ctx, &comparepb.StatesRequest{
				Scope: &comparepb.Scope{Namespace: namespace, Partition: partition, Wall: time.Now().UnixMilli()},
				Keys:  [][]byte{key}, Preview: previewBytes,
			})
			if len(resp.GetStates()) == 1 {
				state = resp.States[0]
			}
			return err
		})
	return state
}

// registerWritten returns the time of the latest write to what a record is about, or 0 if that is unknown.
func registerWritten(ctx context.Context, cluster *client.Client, d *dispute, r *conflict.Record) (at int64) {
	register := &comparepb.Register{Key: r.Key, Expiry: r.Register == conflict.RegisterExpiry}
	if r.Register == conflict.RegisterElement {
		register.Element = append([]byte{}, r.Sub...)
	}
	_ = cluster.AtLeader(ctx, client.Call{Namespace: d.namespace, Partition: d.partition, Within: askWithin},
		func(ctx context.Context, n client.Node) error {
			resp, err := comparepb.NewCompareClient(n.Conn).Registers(ctx, &comparepb.RegistersRequest{
				Namespace: d.namespace, Partition: d.partition, Registers: []*comparepb.Register{register},
			})
			if len(resp.GetVersions()) == 1 {
				at = resp.Versions[0].GetTime()
			}
			return err
		})
	return at
}
