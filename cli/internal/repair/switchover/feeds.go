package switchover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// scheme is the URI scheme of sinks that are clusters.
const scheme = "zankv://"

// feeds returns the changefeeds of the switched namespaces that lead to the cluster id.
func (r *Run) feeds(ctx context.Context, service *admin.Client, to *client.Cluster, id string) ([]admin.Status, error) {
	known := map[string]bool{}
	if top, err := to.Topology(ctx, ""); err == nil {
		for _, n := range top.Nodes {
			known[n.Grpc] = true
		}
	}
	var leading []admin.Status
	for _, ns := range r.state.Namespaces {
		all, err := service.List(ctx, ns)
		if err != nil {
			return nil, err
		}
		for _, s := range all {
			if s.Spec.Namespace == ns && !forAnother(&s.Spec, id) && leads(ctx, s.Spec.SinkURI, known, id) {
				leading = append(leading, s)
			}
		}
	}
	return leading, nil
}

// forAnother reports whether a syncer has defined a changefeed for another cluster than id. That one
// may be dead, and asking it would take seconds.
func forAnother(spec *changefeed.Spec, id string) bool {
	named := strings.HasPrefix(spec.ID, "sync-"+spec.Namespace+"-to-")
	return spec.Runner == changefeed.RunBySyncer && named && !namedFor(spec, id)
}

// leads reports whether a sink's URI leads to the cluster id. It must name a known node of it, or a
// node that answers with this id.
func leads(ctx context.Context, uri string, known map[string]bool, id string) bool {
	hosts, ok := strings.CutPrefix(uri, scheme)
	if !ok {
		return false
	}
	if i := strings.IndexAny(hosts, "/?"); i >= 0 {
		hosts = hosts[:i]
	}
	all := clusterclient.Split(hosts)
	if slices.ContainsFunc(all, func(host string) bool { return known[host] }) {
		return true
	}
	if len(all) == 0 {
		return false
	}
	c := client.Dial(all)
	defer c.Close()
	top, err := c.Topology(ctx, "")
	return err == nil && top.Cluster == id
}

// keepFeeds names the links from From to To, which go on. They carry From's time, without which
// neither cluster removes expired keys and tombstones.
func keepFeeds(_ context.Context, r *Run) (string, error) {
	switch {
	case len(r.thirds.relayed) > 0:
		return "left running: it relays the changes of " + strings.Join(r.thirds.relayed, ", "), nil
	case len(r.carrying) > 0:
		return "left running: " + names(r.carrying), nil
	case r.throughTopic != "":
		return "left running: the link through Kafka topic " + r.throughTopic, nil
	}
	return "there is none", nil
}

func names(all []admin.Status) string {
	var ids []string
	for _, s := range all {
		ids = append(ids, s.Spec.ID)
	}
	return strings.Join(ids, ", ")
}

// carried checks that a process runs the changefeeds from From to To. If there is none, something
// else carries the changes, and only the lag tells whether it runs.
func (r *Run) carried(ctx context.Context) error {
	service, err := admin.Dial(r.From.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	for began := time.Now(); ; {
		all, err := r.feeds(ctx, service, r.To, r.state.To.Cluster)
		if err != nil {
			return err
		}
		r.carrying = all
		problem, err := r.unmoved(ctx)
		if problem == nil || err != nil {
			return err
		}
		if time.Since(began) > settle { // a process may just be taking over
			return r.refuseUnlessForced(problem)
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
	}
}

// unmoved returns why changes don't go to To although there are links for it, or nil.
func (r *Run) unmoved(ctx context.Context) (*failure.Failure, error) {
	for _, ns := range r.state.Namespaces {
		direct := slices.DeleteFunc(slices.Clone(r.carrying), func(s admin.Status) bool { return s.Spec.Namespace != ns })
		if stateOf(direct) == WayRuns {
			continue
		}
		state, topic, err := throughKafka(ctx, r.From, r.To, r.state.From.Cluster, ns)
		switch {
		case err != nil:
			return nil, err
		case state == WayRuns:
			r.throughTopic = topic
		case len(direct) > 0:
			return r.resting(&direct[len(direct)-1]), nil
		case topic != "":
			return failure.New(failure.Refused, fmt.Sprintf("start or resume its producer and its consumer; "+
				"zankv-cdc doctor says which one, with --nodes %s and with --nodes %s", r.From, r.To),
				"the link of %s from %s to %s through Kafka topic %s doesn't run: %s",
				ns, r.state.From.Cluster, r.state.To.Cluster, topic, state), nil
		}
	}
	return nil, nil
}

// resting returns why a changefeed from From to To doesn't run.
func (r *Run) resting(s *admin.Status) *failure.Failure {
	if s.Spec.Paused {
		return failure.New(failure.Refused, fmt.Sprintf("resume it: zankv-cdc changefeed resume --nodes %s -c %s", r.From, s.Spec.ID),
			"changefeed %s, which leads from %s to %s, is paused", s.Spec.ID, r.state.From.Cluster, r.state.To.Cluster)
	}
	return failure.New(failure.Refused, fmt.Sprintf("start one: zankv-cdc sync --source %s --target %s --namespace %s", r.From, r.To, s.Spec.Namespace),
		"no syncer runs changefeed %s, which leads from %s to %s", s.Spec.ID, r.state.From.Cluster, r.state.To.Cluster)
}

// restartFeeds resumes the changefeeds that a switch by an earlier release has paused.
func restartFeeds(ctx context.Context, r *Run) (string, error) {
	err := each(ctx, r.From, r.state.Paused, (*admin.Client).Resume)
	if err != nil || len(r.state.Paused) == 0 {
		return "nothing was paused", err
	}
	said := "resumed: " + strings.Join(r.state.Paused, ", ")
	r.state.Paused = nil
	return said, nil
}

// stopReverse pauses the changefeeds that startReverse resumed.
func stopReverse(ctx context.Context, r *Run) (string, error) {
	err := each(ctx, r.To, r.state.Resumed, (*admin.Client).Pause)
	if err != nil || len(r.state.Resumed) == 0 {
		return fmt.Sprintf("nothing was resumed in %s; you can stop a syncer that was started for the reverse link",
			r.state.To.Cluster), err
	}
	said := "paused again: " + strings.Join(r.state.Resumed, ", ")
	r.state.Resumed = nil
	return said, nil
}

func each(ctx context.Context, c *client.Cluster, ids []string, do func(*admin.Client, context.Context, string) (admin.Status, error)) error {
	service, err := admin.Dial(c.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	for _, id := range ids {
		if _, err := do(service, ctx, id); err != nil {
			return fmt.Errorf("changefeed %s of cluster %s: %w", id, c, err)
		}
	}
	return nil
}

// syncCommand returns the command that replicates To to From.
func (r *Run) syncCommand() string {
	settings, _ := r.state.Application.options()
	names := strings.Join(r.named, ",") + settings
	if r.throughTopic != "" {
		return fmt.Sprintf("zankv-cdc sync --source %s --target kafka://BROKER/TOPIC --namespace %s, and "+
			"zankv-cdc sync --source kafka://BROKER/TOPIC --target %s, with another TOPIC than %s",
			r.To, names, r.From.String()+settings, r.throughTopic)
	}
	return fmt.Sprintf("zankv-cdc sync --source %s --target %s --namespace %s", r.To, r.From, names)
}

// startReverse makes sure that changes go from To to From. It resumes paused changefeeds, and waits
// for a syncer where none runs.
func startReverse(ctx context.Context, r *Run) (string, error) {
	if r.flowsBack != "" {
		return r.flowsBack, nil
	}
	if r.NoReverse {
		return "skipped (--no-reverse). Later: " + r.syncCommand(), nil
	}
	service, err := admin.Dial(r.To.Nodes())
	if err != nil {
		return "", err
	}
	defer service.Close()
	told := time.Now().Add(tell - 10*tell) // a syncer needs a moment to begin
	for {
		all, err := r.feeds(ctx, service, r.From, r.state.From.Cluster)
		if err != nil {
			return "", err
		}
		if err := r.resume(ctx, service, all); err != nil {
			return "", err
		}
		idle, topic, err := r.idle(ctx, all)
		switch {
		case err != nil:
			return "", err
		case len(idle) == 0 && topic != "":
			return "running: the link through Kafka topic " + topic, nil
		case len(idle) == 0:
			return "running: " + names(all), nil
		}
		if time.Since(told) >= 10*tell {
			told = time.Now()
			r.progress("waiting for a syncer of %s. On two machines, for a hot standby, run: %s", strings.Join(idle, ", "), r.syncCommand())
		}
		if err := wait.For(ctx, poll); err != nil {
			return "", fmt.Errorf("no syncer runs for %s: run %s, or leave it for later with --no-reverse: %w", strings.Join(idle, ", "), r.syncCommand(), err)
		}
	}
}

// wayBack warns if a namespace has no changefeed from To to From yet. The switch would wait for one
// while clients can write to neither cluster.
func (r *Run) wayBack(ctx context.Context) error {
	if r.NoReverse {
		return nil
	}
	service, err := admin.Dial(r.To.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	all, err := r.feeds(ctx, service, r.From, r.state.From.Cluster)
	if err != nil {
		return err
	}
	for _, ns := range r.state.Namespaces {
		_, topic, err := throughKafka(ctx, r.To, r.From, r.state.To.Cluster, ns)
		if err != nil {
			return err
		}
		if topic == "" && !slices.ContainsFunc(all, func(s admin.Status) bool { return s.Spec.Namespace == ns }) {
			r.warn("no changefeed of %s replicates namespace %s back yet, and the switch waits for one. Start "+
				"this, or add --no-reverse: %s",
				r.state.To.Cluster, ns, r.syncCommand())
		}
	}
	return nil
}

func (r *Run) resume(ctx context.Context, service *admin.Client, all []admin.Status) error {
	for _, s := range all {
		if !s.Spec.Paused {
			continue
		}
		if !slices.Contains(r.state.Resumed, s.Spec.ID) {
			r.state.Resumed = append(r.state.Resumed, s.Spec.ID)
			if err := r.save(); err != nil {
				return err
			}
		}
		if _, err := service.Resume(ctx, s.Spec.ID); err != nil {
			return fmt.Errorf("resuming changefeed %s of %s: %w", s.Spec.ID, r.state.To.Cluster, err)
		}
	}
	return nil
}

// idle returns the namespaces that lack a link from To to From with an owner for every partition. all
// are the direct changefeeds. topic is set if a namespace goes through Kafka instead.
func (r *Run) idle(ctx context.Context, all []admin.Status) (without []string, topic string, err error) {
	for _, ns := range r.state.Namespaces {
		if slices.ContainsFunc(all, func(s admin.Status) bool { return s.Spec.Namespace == ns && !s.Spec.Paused && owned(&s) }) {
			continue
		}
		switch state, name, err := throughKafka(ctx, r.To, r.From, r.state.To.Cluster, ns); {
		case err != nil:
			return nil, "", err
		case state == WayRuns:
			topic = name
		default:
			without = append(without, "namespace "+ns)
		}
	}
	return without, topic, nil
}

func owned(s *admin.Status) bool {
	for n := range s.Partitions {
		if s.Owners[n].Process == "" {
			return false
		}
	}
	return s.Partitions > 0
}

// openTo lets clients write to To.
func openTo(ctx context.Context, r *Run) (string, error) {
	all, err := r.openAll(ctx, r.To, max(time.Now().UnixMilli(), r.state.Application.Generation+1))
	if err != nil {
		return "", err
	}
	opened := map[string][]string{}
	for ns, roles := range all {
		if opened[ns], err = positionsOf(roles); err != nil {
			return "", err
		}
	}
	r.state.Opened = opened
	return fmt.Sprintf("clients can write to %s: %s", r.state.To.Cluster, describe(opened)), nil
}

// farewell returns the final message.
func (r *Run) farewell() string {
	if r.state.Kind == kindUnplanned {
		return r.aftermath()
	}
	text := fmt.Sprintf("clients can write to %s, and %s is closed (%s). Point them there. "+
		"The switch overrides syncer_write_only in the nodes' configuration",
		r.state.To.Cluster, r.state.From.Cluster, term.Count(len(r.named), "namespace"))
	if r.NoReverse {
		text += ". No syncer replicates changes back yet: " + r.syncCommand()
	}
	return text
}
