package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// preferred are the values of --prefer. The newest side is found out for each key.
var preferred = map[string]conflicts.Side{"newest": 0, "here": conflicts.Here, "there": conflicts.There}

// settleMany settles all diverged keys that pass the filters. It reads them twice: to show what it
// will do, and after the confirmation to do it. So it keeps only one part of them in memory.
func settleMany(c *cli.Context) error {
	side, ok := preferred[c.String("prefer")]
	switch chosen := filtered(c); {
	case !ok:
		return misused(c, "prefer", fmt.Errorf("%q: want newest, here or there", c.String("prefer")))
	case c.IsSet("side"):
		return failure.Misuse(errors.New("apply: --side is for a single row, and --prefer for many: give one of them"))
	case !c.Bool("all") && !chosen:
		return failure.Misuse(errors.New("apply: which keys? Name one id, give a filter, or --all"))
	}
	f, err := filter(c)
	if err != nil {
		return err
	}
	f.Diverged = true
	return open(c, func(ctx context.Context, logs conflicts.Logs, cluster string) error {
		var all []*settlingMany
		for i, log := range logs {
			needed := i == 0 // the other cluster may lack a database without diverged keys
			if !needed {
				if err := log.Each(ctx, f, 1, func(*client.Row) error { needed = true; return nil }); err != nil {
					return err
				}
			}
			if !needed {
				continue
			}
			m := &settlingMany{c: c, log: log, cluster: cluster, side: side, filter: f, since: time.Now()}
			if err := m.dial(ctx); err != nil {
				return err
			}
			defer m.close()
			all = append(all, m)
		}
		return all[0].run(ctx, all)
	})
}

// settlingMany is the state of one settleMany in one database.
type settlingMany struct {
	c       *cli.Context
	log     *conflicts.Log
	cluster string
	side    conflicts.Side // 0: the newest
	filter  *replaypb.Filter
	since   time.Time   // when the plan was begun
	undo    *apply.Undo // nil without --undo, and while it plans

	otherLog    *conflicts.Log
	other       string // the other cluster's id
	here, there *redis.Client
}

func (m *settlingMany) dial(ctx context.Context) error {
	cluster, err := dial(m.c, "other")
	if err != nil {
		return err
	}
	m.otherLog = &conflicts.Log{Cluster: cluster, Namespace: m.log.Namespace}
	top, err := cluster.Topology(ctx, m.log.Namespace)
	if err == nil && top.Cluster == m.cluster {
		err = failure.New(failure.Invalid, "name nodes of the other cluster",
			"--other is cluster %s, the same as --nodes", m.cluster)
	}
	if err == nil {
		m.other = top.Cluster
		for _, p := range top.Partitions {
			m.otherLog.Partitions = append(m.otherLog.Partitions, p.Number)
		}
		m.here, err = m.log.Cluster.Redis(ctx, m.log.Namespace, m.c.String("password"))
	}
	if err == nil {
		m.there, err = cluster.Redis(ctx, m.log.Namespace, m.c.String("password"))
	}
	if err != nil {
		m.close()
		return fmt.Errorf("--other: %w", err)
	}
	if len(m.filter.Sources) > 0 && !slices.Equal(m.filter.Sources, []string{m.other}) {
		m.close()
		return failure.New(failure.Invalid, "name nodes of that cluster with --other", "--source is %v, but --other is %s", m.filter.Sources, m.other)
	}
	m.filter.Sources = []string{m.other}
	return nil
}

func (m *settlingMany) close() {
	for _, client := range []*redis.Client{m.here, m.there} {
		if client != nil {
			client.Close()
		}
	}
	m.otherLog.Cluster.Close()
}

// run shows the plan for all databases, asks, and carries it out. m is the first of them.
func (m *settlingMany) run(ctx context.Context, all []*settlingMany) error {
	planned, _, err := inDatabases(ctx, all, nil, true)
	switch {
	case err != nil:
		return err
	case m.c.Bool("dry-run"):
		return m.tell(planned, 0, "would resolve ")
	case planned == 0:
		return m.tell(0, 0, "resolved ")
	}
	question := fmt.Sprintf("Resolve %s in this way?", term.Count(planned, "key"))
	if err := program.Confirm(m.c, question); err != nil {
		return err
	}
	var settled, left int
	err = withUndo(m.c, m.log, m.cluster, m.other, func(undo *apply.Undo) (err error) {
		settled, left, err = inDatabases(ctx, all, undo, false)
		return err
	})
	if err == nil {
		err = m.tell(settled, left, "resolved ")
	}
	if err != nil {
		return err
	}
	if left > 0 {
		return failure.New(failure.Conflict, "run it again: it shows them first", "%s left, because clients wrote to them meanwhile", term.Count(left, "key"))
	}
	return nil
}

// inDatabases calls each for all databases, and adds up the results.
func inDatabases(ctx context.Context, all []*settlingMany, undo *apply.Undo, plan bool) (done, left int, err error) {
	for _, m := range all {
		if m.undo = undo; undo != nil {
			undo.Database = m.log.Database
		}
		n, over, err := m.each(ctx, plan)
		if done, left = done+n, left+over; err != nil {
			return done, left, err
		}
	}
	return done, left, nil
}

func (m *settlingMany) tell(done, left int, words string) error {
	if m.c.Bool("json") {
		return feeds.JSONLine(m.c.App.Writer, map[string]any{"keys": done, "left": left, "dry_run": m.c.Bool("dry-run")})
	}
	_, err := fmt.Fprintf(m.c.App.Writer, "%s%s\n", words, term.Count(done, "key"))
	return err
}

// settledAtOnce is the number of keys whose rows are read and removed together.
const settledAtOnce = 500

// each plans or settles all keys, in parts. left is the number of keys that changed meanwhile.
func (m *settlingMany) each(ctx context.Context, plan bool) (done, left int, err error) {
	var rows []*client.Row
	part := func() error {
		n, over, err := m.part(ctx, rows, plan)
		done, left, rows = done+n, left+over, rows[:0]
		return err
	}
	err = m.log.Each(ctx, m.filter, 0, func(r *client.Row) error {
		if rows = append(rows, r); len(rows) < settledAtOnce {
			return nil
		}
		return part()
	})
	if err == nil && len(rows) > 0 {
		err = part()
	}
	return done, left, err
}

func (m *settlingMany) part(ctx context.Context, rows []*client.Row, plan bool) (done, left int, err error) {
	logged, err := m.logged(ctx, rows)
	if err != nil {
		return 0, 0, err
	}
	t := term.NewTable("KEY", "TYPE", "SIDE", "COMMAND")
	var settled [][]byte
	same := 0
	for _, r := range rows {
		side, result, err := m.one(ctx, r, logged[string(r.Key())], plan)
		switch {
		case err == nil:
		case !plan && meanwhile(err):
			left++
			continue
		default:
			return done, left, fmt.Errorf("after %s: %w",
				term.Count(done, "key"), err)
		}
		if done++; result.Same {
			same++
		}
		settled = append(settled, r.Key())
		of := map[conflicts.Side]string{conflicts.Here: m.cluster, conflicts.There: m.other}[side]
		name := conflicts.Text(r.Key())
		if m.log.Database != 0 {
			name += fmt.Sprintf(" db=%d", m.log.Database)
		}
		switch {
		case m.c.Bool("json"):
			if !plan || m.c.Bool("dry-run") {
				err = feeds.JSONLine(m.c.App.Writer, inDatabase(m.log.Database, map[string]any{
					"id": r.ID().String(), "side": side.String(), "cluster": of,
					"commands": commands(result), "written": result.Written, "same": result.Same,
				}))
			}
		case result.Command == nil:
			t.Row(name, r.Diverged.Type.String(), side.String()+", "+of, "none: both clusters have the same content")
		default:
			t.Row(name, r.Diverged.Type.String(), side.String()+", "+of, written(result))
		}
		if err != nil {
			return done, left, err
		}
	}
	if plan {
		if !m.c.Bool("json") {
			_, err = t.WriteTo(m.c.App.Writer)
		}
		if same > 0 && err == nil && !m.c.Bool("json") {
			_, err = fmt.Fprintf(m.c.App.Writer, "nothing is restored for %s with the same content in both clusters. "+
				"Resolving removes the records, which may have the last copy of a held-back write: see conflicts show\n",
				term.Count(same, "key"))
		}
		return done, left, err
	}
	for _, log := range []*conflicts.Log{m.log, m.otherLog} {
		if _, err := log.PurgeKeys(ctx, settled, m.since.UnixNano()); err != nil {
			return done, left, fmt.Errorf("%s resolved, but rows of the conflict log are still there: %w",
				term.Count(done, "key"), err)
		}
	}
	return done, left, nil
}

// meanwhile reports whether a key wasn't settled because clients wrote to it.
func meanwhile(err error) bool {
	code := failure.Of(err).Code
	return code == failure.Conflict || code == failure.Refused && !apply.Closed(err)
}

// logged returns the latest writes that the conflict log has for the keys of the rows.
func (m *settlingMany) logged(ctx context.Context, rows []*client.Row) (map[string]conflicts.Written, error) {
	all := make(map[string]conflicts.Written, len(rows))
	if m.side != 0 {
		return all, nil
	}
	keys := make([][]byte, 0, len(rows))
	for _, r := range rows {
		keys = append(keys, r.Key())
	}
	err := m.log.OfKeys(ctx, keys, 0, func(r *client.Row) error {
		at := all[string(r.Key())]
		if d := r.Diverged; d != nil {
			at.There = max(at.There, d.Latest.Time)
		} else if rec := r.Record; rec.Register != conflict.RegisterExpiry && rec.Source.Cluster == m.other {
			at.Here, at.There = max(at.Here, rec.Here.Version.Time), max(at.There, rec.There.Version.Time)
		}
		all[string(r.Key())] = at
		return nil
	})
	return all, err
}

// one plans or settles one key.
func (m *settlingMany) one(ctx context.Context, r *client.Row, logged conflicts.Written, plan bool) (side conflicts.Side, result *conflicts.Result, err error) {
	if side = m.side; side == 0 {
		if side, err = conflicts.Newest(ctx, r.Key(), logged, m.here, m.there); err != nil {
			return 0, nil, err
		}
	}
	// The key may have been written since it diverged, but not since the plan was begun.
	row := *r
	diverged := *r.Diverged
	diverged.LastAt = m.since.UnixNano()
	row.Diverged = &diverged
	result, err = conflicts.Apply(ctx, conflicts.Options{
		Row: &row, Side: side, Here: m.here, Undo: m.undo, DryRun: plan, Force: m.c.Bool("force"),
		Other: func(context.Context) (*redis.Client, error) { return m.there, nil },
	})
	return side, result, err
}
