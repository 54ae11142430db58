package shapes

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/conflict"
)

// check lets a time pass, and checks the rules of the package comment.
// It waits some more minutes for a syncer that pauses after errors, or for a full sync.
func (w *world) check(after time.Duration) {
	w.t.Helper()
	pass(after)
	errs := w.violations()
	for end := time.Now().Add(3 * time.Minute); len(errs) > 0 && time.Now().Before(end); errs = w.violations() {
		pass(30 * time.Second)
	}
	for _, err := range errs {
		w.t.Error(err)
	}
}

func (w *world) violations() []error { return slices.Concat(w.missing(), w.wrongRecords()) }

// missing returns the violations of rules 1 and 2.
func (w *world) missing() (errs []error) {
	for _, name := range slices.Sorted(maps.Keys(w.keys)) {
		k := w.keys[name]
		if k.writer.alive() {
			if err := w.checkWriter(name, k); err != nil {
				errs = append(errs, err)
			}
		}
		// Equal states can't be told apart, so each cluster has a first and a last possible one.
		first, last, has := map[*cluster]int{}, map[*cluster]int{}, map[*cluster]state{}
		for _, c := range w.survivors() {
			has[c], first[c], last[c] = w.read(c, name), len(k.states), -1
			for i, s := range k.states {
				if s.at(time.Now().Add(c.clock)).equal(has[c]) {
					first[c], last[c] = min(first[c], i), i
				}
			}
			if last[c] < 0 {
				errs = append(errs, fmt.Errorf("key %s: %s has %s, which was never written; the last state is %s",
					name, c, has[c], k.states[len(k.states)-1]))
			}
		}
		first[k.writer] = len(k.states) - 1
		for _, from := range w.survivors() {
			for _, to := range w.survivors() {
				if last[from] >= 0 && last[to] >= 0 && last[to] < first[from] && w.reaches(from, to) {
					errs = append(errs, fmt.Errorf("key %s: %s has %s (write %d), but %s has only %s (write %d)",
						name, from, has[from], first[from], to, has[to], last[to]))
				}
			}
		}
	}
	return errs
}

// wrongRecords returns the violations of rule 3, and the differences without a record.
func (w *world) wrongRecords() (errs []error) {
	apart := map[string][]*cluster{} // the clusters whose records say that a key differs
	for _, c := range w.survivors() {
		excused := map[string]bool{}
		for _, rec := range w.records(c) {
			name, source := string(rec.Key), w.clusters[rec.Source.Cluster[0]-'a']
			lacks := rec.Reason == conflict.OnlyHere ||
				rec.Reason == conflict.TooOld && rec.Command == conflict.TakeoverCommand
			if lacks {
				apart[name] = append(apart[name], c)
			}
			if k := w.keys[name]; k != nil && (!lacks || w.reaches(k.writer, source)) {
				errs = append(errs, fmt.Errorf("key %s has one writer, but %s has a record: %s", name, c, w.show(rec)))
			}
			excused[name] = excused[name] || rec.Action == conflict.Diverge // it was judged above
		}
		for _, name := range w.diverged(c) {
			if apart[name] = append(apart[name], c); w.keys[name] != nil && !excused[name] {
				errs = append(errs, fmt.Errorf("key %s has one writer, but has diverged in %s", name, c))
			}
		}
	}
	for _, name := range sharedKeys() {
		errs = append(errs, w.differences(name, apart[name])...)
	}
	return errs
}

// differences compares a key between clusters that get each other's changes. A cluster that holds a
// write back doesn't relay it, so its record counts for all clusters behind it.
func (w *world) differences(name string, recorded []*cluster) (errs []error) {
	for i, a := range w.survivors() {
		if slices.ContainsFunc(recorded, func(c *cluster) bool { return w.reaches(c, a) }) {
			continue
		}
		for _, b := range w.survivors()[:i] {
			if !w.reaches(a, b) || !w.reaches(b, a) {
				continue
			}
			if x, y := w.read(a, name), w.read(b, name); !x.equal(y) {
				errs = append(errs, fmt.Errorf("key %s differs without an open record: %s has %s, %s has %s%s",
					name, a, x, b, y, w.showAll(name)))
				return errs
			}
		}
	}
	return errs
}

func (w *world) showAll(name string) (text string) {
	for _, c := range w.survivors() {
		for _, rec := range w.records(c) {
			if string(rec.Key) == name {
				text += fmt.Sprintf("\n%s: %s", c, w.show(rec))
			}
		}
	}
	return text
}

func (w *world) show(rec *conflict.Record) string {
	since := func(ns int64) float64 { return max(time.Unix(0, ns).Sub(w.began).Seconds(), -999) }
	return fmt.Sprintf("%s (%s) at %.3f: %s (%s) of %s at %.3f, from %s by way of %s, met %s at %.3f",
		rec.Action, rec.Reason, since(rec.DecidedAt), rec.Op, rec.Command, rec.There.Version.Cluster,
		since(rec.There.Version.Time), rec.There.Place.Cluster, rec.Source.Cluster,
		rec.Here.Version.Cluster, since(rec.Here.Version.Time))
}

// records returns the records of a cluster's conflict log.
func (w *world) records(c *cluster) (all []*conflict.Record) {
	w.list(c, nil, func(rec *conflict.Record, _ *conflict.Diverged) { all = append(all, rec) })
	return all
}

// diverged returns the keys that have an open record in a cluster.
func (w *world) diverged(c *cluster) (names []string) {
	w.list(c, &replaypb.Filter{Diverged: true}, func(_ *conflict.Record, d *conflict.Diverged) {
		names = append(names, string(d.Key))
	})
	return names
}

func (w *world) list(c *cluster, filter *replaypb.Filter, visit func(*conflict.Record, *conflict.Diverged)) {
	conn, err := direct.GRPC(c.grpc, direct.Dial(c.host.Dial).Option())
	w.must(err)
	defer conn.Close()
	for number := range uint32(c.partitions) {
		request := &replaypb.ListRequest{Namespace: namespace, Partition: number, Filter: filter}
		stream, err := replaypb.NewConflictsClient(conn).List(w.t.Context(), request)
		w.must(err)
		for {
			page, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				break
			}
			w.must(err)
			for _, row := range page.Rows {
				rec, d, err := conflict.Row(row.Id, row.Value)
				w.must(err)
				visit(rec, d)
			}
		}
	}
}
