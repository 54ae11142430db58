package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

const (
	// shownConflicts bounds the rows of the page, and shownParts the elements of a side.
	shownConflicts = 50
	shownParts     = 5
)

// conflictsPage is the data of the template "conflicts".
type conflictsPage struct {
	Rows []conflictRow // the newest first
	// More says that there are further rows. List is the command that prints all.
	More    bool
	List    string
	Missing []string
}

// conflictRow is a conflict, or a diverged key. The latter has no sides.
type conflictRow struct {
	Namespace, Key, Element string
	Source, Reason, Action  string
	At                      time.Time
	Sides                   []side
	Held                    uint64 // events with a write to a diverged key
	Command                 string // for a diverged key
}

type side struct {
	Title, Version string
	Content        []string
	Command        string // makes this side the key's content
}

func (c *Console) conflicts(v *visit) (any, error) {
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return nil, err
	}
	cluster := client.New(client.Options{Nodes: nodes, Dial: c.opts.Dial, AskWithin: askWithin, Patience: time.Second})
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(c.callContext(v.Context(), v), 3*askWithin)
	defer cancel()
	p := &conflictsPage{List: shell.Command("zankv-repair", "conflicts", "list", "--nodes", nodes[0], "--namespace", v.ns.Name)}
	var unread []string
	var why error
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(askedAtOnce)
	for _, name := range v.family() {
		for number := range uint32(len(v.view.Namespaces[name].Partitions)) {
			asking.Go(func() error {
				rows, err := conflictsOf(ctx, cluster, name, number)
				mu.Lock()
				defer mu.Unlock()
				if p.add(rows); err != nil {
					unread, why = append(unread, fmt.Sprintf("%s-%d", name, number)), err
				}
				return nil
			})
		}
	}
	_ = asking.Wait() // no question returns an error
	if slices.Sort(unread); why != nil {
		p.Missing = []string{fmt.Sprintf("The conflict logs of %s: %v", some(unread), why)}
	}
	return p, nil
}

func (p *conflictsPage) add(rows []conflictRow) {
	p.Rows = append(p.Rows, rows...)
	slices.SortFunc(p.Rows, func(a, b conflictRow) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Key, b.Key)) })
	if len(p.Rows) > shownConflicts {
		p.Rows, p.More = p.Rows[:shownConflicts], true
	}
}

// conflictsOf reads the first conflicts and diverged keys of a partition. It reads one more than a page
// shows, so that the page knows that there are more.
func conflictsOf(ctx context.Context, cluster *client.Client, namespace string, number uint32) (rows []conflictRow, err error) {
	call := client.Call{Namespace: namespace, Partition: number, Within: askWithin}
	err = cluster.AtLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		rows = nil
		for _, diverged := range []bool{false, true} {
			stream, err := replaypb.NewConflictsClient(n.Conn).List(ctx, &replaypb.ListRequest{
				Namespace: namespace, Partition: number, Filter: &replaypb.Filter{Diverged: diverged}, Limit: shownConflicts + 1,
			})
			for err == nil {
				var part *replaypb.ListResponse
				part, err = stream.Recv()
				for _, r := range part.GetRows() {
					row, err := conflictRowOf(r, namespace, n.Address)
					if err != nil {
						return err
					}
					rows = append(rows, row)
				}
			}
			if !errors.Is(err, io.EOF) {
				return err
			}
		}
		return nil
	})
	return rows, err
}

func conflictRowOf(r *replaypb.Row, namespace, node string) (conflictRow, error) {
	record, diverged, err := conflict.Row(r.Id, r.Value)
	if err != nil {
		return conflictRow{}, err
	}
	repair := func(verb string, id conflict.ID, more ...string) string {
		words := []string{"zankv-repair", "conflicts", verb, id.String()[:12], "--nodes", node, "--namespace", namespace}
		return shell.Command(append(words, more...)...)
	}
	if d := diverged; d != nil {
		return conflictRow{
			Namespace: namespace, Key: string(d.Key), Source: d.Source, Reason: d.Reason.String(), At: time.Unix(0, d.LastAt),
			Held: d.Count, Command: repair("apply", d.ID, "--side", "here"),
		}, nil
	}
	row := conflictRow{
		Namespace: namespace, Key: string(record.Key), Source: record.Source.Cluster, Reason: record.Reason.String(),
		Action: record.Action.String(), At: time.Unix(0, record.DecidedAt),
	}
	if record.Register == conflict.RegisterElement {
		row.Element = text(string(record.Sub))
	}
	row.Sides = []side{
		{"Was stored here", versionOf(&record.Here), content(&record.Here, record), repair("apply", record.ID, "--side", "here")},
		{"Came from " + row.Source, versionOf(&record.There), content(&record.There, record),
			repair("apply", record.ID, "--side", "there")},
	}
	return row, nil
}

func versionOf(s *conflict.Side) string {
	if s.Version == (conflict.Version{}) {
		return ""
	}
	return s.Version.String()
}

// content describes one side of a conflict, in lines.
func content(s *conflict.Side, record *conflict.Record) (lines []string) {
	switch {
	case record.Register == conflict.RegisterExpiry && s.ExpireAt == 0:
		return []string{"(no expiry)"}
	case record.Register == conflict.RegisterExpiry:
		return []string{"(expires " + time.UnixMilli(s.ExpireAt).UTC().Format(time.RFC3339) + ")"}
	case !s.Exists:
		return []string{"(absent)"}
	case len(s.Digest) > 0:
		return []string{fmt.Sprintf("(%s, more than the conflict log keeps)", byteSize(float64(s.Size)))}
	case s.Count == 0 && len(s.Parts) == 0:
		return []string{value(s.Type, s.Value, s.Score)}
	}
	for _, p := range s.Parts[:min(len(s.Parts), shownParts)] {
		if s.Type == event.TypeList {
			lines = append(lines, text(string(p.Value)))
		} else {
			lines = append(lines, text(string(p.Sub))+"  "+value(s.Type, p.Value, p.Score))
		}
	}
	return append(lines, fmt.Sprintf("(%s of %d)", s.Type, max(s.Count, uint64(len(s.Parts)))))
}

func value(t event.Type, bytes []byte, score float64) string {
	switch t {
	case event.TypeZSet:
		return "(score " + strconv.FormatFloat(score, 'g', -1, 64) + ")"
	case event.TypeSet:
		return "(member)"
	}
	return text(string(bytes))
}
