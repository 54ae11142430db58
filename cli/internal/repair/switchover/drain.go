package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/replay/viakafka"
)

const (
	// quietTopic is how long nothing may be written to a topic before its source counts as dead. A
	// producer writes a heartbeat at least every 5 seconds.
	quietTopic = 7 * time.Second
	// drainStall is the time without progress after which a consumer counts as stuck. It leaves time
	// for a standby to take over.
	drainStall = 10 * time.Second
	drainPoll  = 250 * time.Millisecond
)

// Topic describes a Kafka topic through which the dead cluster sent its changes.
type Topic struct {
	Name string `json:"name"`
	// Unapplied describes its changes that the survivor lacks. Unread is why that isn't known.
	Unapplied []string `json:"unapplied,omitempty"`
	Unread    string   `json:"unread,omitempty"`
	// Stranded has its namespaces and databases of which the survivor has nothing, with the reasons.
	Stranded map[string]string `json:"stranded,omitempty"`

	uri        string
	namespaces []*viakafka.Namespace // those that the failover is about
	leftOut    []string              // the others
}

// readTopics returns the topics that To takes From's changes from, with what they hold now.
func (r *Run) readTopics(ctx context.Context) (all []Topic, err error) {
	feeds, err := listFeeds(ctx, r.To, "")
	if err != nil {
		return nil, err
	}
	reader := topics{uris: r.Kafka}
	for _, f := range feeds {
		link := linkOf(&f)
		if !link.Inbound || link.Source != r.state.From.Cluster || !r.concerns(f.Spec.Namespace) ||
			slices.ContainsFunc(all, func(t Topic) bool { return t.Name == link.Topic }) {
			continue
		}
		t := Topic{Name: link.Topic, uri: link.URI}
		if c, err := reader.inspect(ctx, link); err != nil {
			t.Unread = err.Error()
		} else {
			for _, name := range slices.Sorted(maps.Keys(c.Namespaces)) {
				if n := c.Namespaces[name]; r.concerns(name) || r.concerns(n.Home) {
					t.namespaces = append(t.namespaces, n)
				} else {
					t.leftOut = append(t.leftOut, name)
				}
			}
		}
		all = append(all, t)
	}
	return all, ctx.Err()
}

// concerns reports whether the operator means a namespace, even if To has nothing of it to switch.
func (r *Run) concerns(namespace string) bool {
	return len(r.Namespaces) == 0 || slices.Contains(r.Namespaces, namespace) || r.state.lists(namespace)
}

// lastWritten returns when the producers last wrote to some topics; the zero Time if there are none.
func lastWritten(all []Topic) (last time.Time) {
	for _, t := range all {
		for _, n := range t.namespaces {
			if at := written(n); at.After(last) {
				last = at
			}
		}
	}
	return last
}

// checkTopics waits until To has applied what the topics hold, because a change that came after To was
// opened would meet the writes of its clients. It refuses the switch while From's producer writes.
func (r *Run) checkTopics(ctx context.Context) (err error) {
	if r.topics, err = r.readTopics(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := r.drainAll(ctx); err != nil {
		return err
	}
	last := lastWritten(r.topics)
	stranded := slices.ContainsFunc(r.topics, func(t Topic) bool { return len(t.Stranded) > 0 })
	if time.Since(last) > longDead {
		return nil
	}
	r.progress("watching for %s whether %s writes to Kafka", quietTopic, r.state.From.Cluster)
	for over := false; !over; {
		if err := wait.For(ctx, time.Second); err != nil {
			return err
		}
		over = time.Since(began) >= quietTopic
		now, err := r.readTopics(ctx)
		if err != nil {
			return err
		}
		if r.topics = now; lastWritten(now).After(last) {
			if err := r.refuseUnlessForced(r.stillSends("its producer wrote to Kafka", quietTopic)); err != nil {
				return err
			}
			return r.drainAll(ctx)
		}
		if slices.ContainsFunc(now, func(t Topic) bool { return t.Unread != "" }) {
			return r.drainAll(ctx) // which refuses
		}
	}
	if stranded { // a snapshot that was in Kafka may have begun to arrive
		return r.drainAll(ctx)
	}
	return nil
}

func (r *Run) drainAll(ctx context.Context) error {
	for i := range r.topics {
		if err := r.drain(ctx, &r.topics[i]); err != nil {
			return err
		}
	}
	return r.list(ctx, r.To) // the consumer may have created databases
}

// drain waits until To has applied a topic, for as long as it makes progress.
func (r *Run) drain(ctx context.Context, t *Topic) error {
	to := r.state.To.Cluster
	if t.Unread != "" {
		return r.refuseUnlessForced(failure.New(failure.Refused, "if this machine needs other addresses or "+
			"credentials for Kafka, give them with --kafka URI; --force opens "+to+" anyway",
			"changes may wait in Kafka: %s", t.Unread))
	}
	before, moved := map[string]string{}, time.Now()
	for told := false; ; told = true {
		if err := r.compareTopic(ctx, t); err != nil || len(t.Unapplied) == 0 {
			return err
		}
		if err := r.list(ctx, r.To); err != nil {
			return err
		}
		at, _, err := r.checkpoints(ctx, false)
		if err != nil {
			return err
		}
		if !maps.Equal(at, before) {
			before, moved = at, time.Now()
		}
		if time.Since(moved) > drainStall {
			return r.refuseUnlessForced(failure.New(failure.Refused, fmt.Sprintf("start or resume the consumer: "+
				"zankv-cdc sync --source '%s' --target %s; --force opens %s anyway", t.uri, r.To, to),
				"%s", t.lacking(to)))
		}
		if !told {
			r.progress("waiting until %s has applied topic %s", to, t.Name)
		}
		if err := wait.For(ctx, drainPoll); err != nil {
			return err
		}
	}
}

// compareTopic sets t.Unapplied and t.Stranded.
func (r *Run) compareTopic(ctx context.Context, t *Topic) error {
	t.Unapplied, t.Stranded = nil, map[string]string{}
	for _, n := range t.namespaces {
		lacks, err := unapplied(ctx, r.To, r.state.From.Cluster, n)
		if err != nil {
			return err
		}
		if len(lacks) == 0 {
			continue
		}
		switch places, err := placesIn(ctx, r.To, n.Name); {
		case err != nil:
			return err
		case hasBegun(places, r.state.From.Cluster):
			t.Unapplied = append(t.Unapplied, lacks...)
		case !receives(places, r.state.From.Cluster):
			t.Stranded[n.Name] = whyStranded(n, r.state.To.Cluster, places)
		}
	}
	return nil
}

func (t *Topic) lacking(to string) string {
	some := strings.Join(t.Unapplied[:min(len(t.Unapplied), 3)], "; ")
	return fmt.Sprintf("topic %s holds changes that %s hasn't applied (%s)", t.Name, to, some)
}

// inTopic reports whether a topic has a partition's log up to a position. A consumer may still move
// its checkpoint up to there, over entries without changes, after the source has died.
func (r *Run) inTopic(namespace string, s *replaypb.SenderPlace) bool {
	for _, t := range r.topics {
		for _, n := range t.namespaces {
			if number := int(s.Sender.GetPartition()); n.Name == namespace && number < len(n.Ends) &&
				position(s.Reached.GetPosition()).Compare(n.Ends[number].Position) <= 0 {
				return true
			}
		}
	}
	return false
}

// reportTopics adds the topics to a report.
func (r *Run) reportTopics(ctx context.Context, report *Report) (err error) {
	if r.topics == nil { // an earlier run may have done the step check
		if r.topics, err = r.readTopics(ctx); err != nil {
			return err
		}
	}
	for _, t := range r.topics {
		if err := r.compareTopic(ctx, &t); err != nil {
			return err
		}
		report.Topics = append(report.Topics, t)
		for _, ns := range slices.Sorted(maps.Keys(t.Stranded)) {
			report.Missing = append(report.Missing,
				fmt.Sprintf("%s, which topic %s lists (%s)", ns, t.Name, t.Stranded[ns]))
			if !slices.Contains(report.Unreplicated, ns) {
				report.Unreplicated = append(report.Unreplicated, ns)
			}
		}
		if len(t.leftOut) > 0 {
			report.Unchecked = append(report.Unchecked,
				fmt.Sprintf("%s in topic %s, because of --namespace", strings.Join(t.leftOut, ", "), t.Name))
		}
		if t.Unread != "" {
			report.Missing = append(report.Missing, "whatever still waits in Kafka, because "+t.Unread)
		} else if len(t.Unapplied) > 0 {
			report.Missing = append(report.Missing, t.lacking(report.To))
		}
	}
	return nil
}
