package failback

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/internal/term"
)

// tell is the time between two reports of the progress. A syncer gets that long to begin before its command is shown.
const tell = 3 * time.Second

// linking runs the links in both directions, until each has delivered what its source had at the beginning.
type linking struct {
	*run
	watch func(context.Context) error // see saving.watch
}

func (l *linking) catchUp(ctx context.Context) (string, error) {
	var ways []*way
	for _, link := range []links.Link{l.link, l.link.Reverse()} {
		ways = append(ways, &way{run: l.run, Link: link, pulse: links.Pulse{Link: link}})
	}
	l.run.linking = true
	for told, said := time.Now(), ""; ; {
		if !l.Switch.DryRun {
			if err := l.watch(ctx); err != nil {
				return "", err
			}
		}
		names, err := l.databases(ctx)
		if err != nil {
			return "", err
		}
		var waits []string
		for _, w := range ways {
			waiting, err := w.look(ctx, names)
			if err != nil {
				return "", err
			}
			waits = append(waits, waiting...)
		}
		text := strings.Join(waits, "; ")
		switch {
		case len(waits) == 0 && l.Switch.DryRun:
			l.linked = true
			return "neither cluster lacks a write; would wait until both links are seen to run", nil
		case len(waits) == 0:
			l.linked = true
			return "both links have caught up", nil
		case l.Switch.DryRun:
			return "would resume paused changefeeds, and wait: " + text, nil
		case time.Since(told) >= tell && (text != said || time.Since(told) >= 10*tell):
			told, said = time.Now(), text
			l.progress("waiting: %s", text)
			if err := l.files.release(); err != nil {
				return "", err
			}
		}
		if err := wait.For(ctx, poll); err != nil {
			return "", fmt.Errorf("%s: %w", text, err)
		}
	}
}

// databases returns the names of the namespaces and of their databases in either cluster.
func (r *run) databases(ctx context.Context) (all []string, err error) {
	for _, end := range []links.End{r.a, r.b} {
		top, err := end.Topology(ctx, "")
		if err != nil {
			return nil, err
		}
		all = append(all, links.WithDatabases(top, r.namespaces)...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// way is one direction.
type way struct {
	*run
	links.Link
	// goals are the source's last events when a database was first seen. Clients of B go on writing.
	goals sync.Map
	pulse links.Pulse
}

// look resumes the way's changefeeds, and describes what is still to be waited for.
func (w *way) look(ctx context.Context, names []string) (waits []string, err error) {
	outbound, inbound, err := feedsOf(ctx, w.Link, names)
	if err != nil {
		return nil, err
	}
	silent, err := w.pulse.Silent(ctx, names)
	if err != nil {
		return nil, err
	}
	if !w.Switch.DryRun {
		if err := cmp.Or(setPaused(ctx, w.From, outbound, false), setPaused(ctx, w.To, inbound, false)); err != nil {
			return nil, err
		}
	}
	for i, f := range slices.Concat(outbound, inbound) {
		if b := status.BlockedBy(&f); b != nil {
			home := w.From
			if i >= len(outbound) {
				home = w.To
			}
			action := remedy.Cluster{Nodes: home.Addresses()}.Complete(b.Action)
			return nil, failure.New(failure.Refused, action, "changefeed %s can't replicate %s from %s to %s: %s",
				f.Spec.ID, f.Spec.Namespace, w.From.ID, w.To.ID, b.Reason)
		}
	}
	lags := make([]string, len(names))
	group, asking := errgroup.WithContext(ctx)
	for i, name := range names {
		group.Go(func() (err error) {
			lags[i], err = w.lag(asking, name)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var idle []string
	for _, name := range w.namespaces {
		source, target := stateOf(outbound, name), stateOf(inbound, name)
		otherWay := source == links.None && target == links.None && !slices.Contains(silent, name)
		if !otherWay && (source != links.Runs || target != links.Runs && target != links.None) {
			idle = append(idle, name)
		}
	}
	if len(idle) > 0 {
		return []string{fmt.Sprintf("no link runs from %s to %s. Start %s", w.From.ID, w.To.ID,
			w.command(ctx, idle, inbound))}, nil
	}
	waits = slices.DeleteFunc(lags, func(text string) bool { return text == "" })
	if len(waits) == 0 && len(silent) > 0 && !w.Switch.DryRun {
		waits = append(waits, fmt.Sprintf("%s has no sign of life yet from the link of %s; "+
			"an idle one sends it every 10 s",
			w.To.ID, strings.Join(silent, ", ")))
	}
	return waits, nil
}

// stateOf returns the best state among the changefeeds of one database.
func stateOf(all []admin.Status, name string) string {
	return links.StateOf(slices.DeleteFunc(slices.Clone(all),
		func(f admin.Status) bool { return f.Spec.Namespace != name }))
}

// lag describes how far a database is from its goal, or returns "".
func (w *way) lag(ctx context.Context, name string) (_ string, err error) {
	goal, ok := w.goals.Load(name)
	if !ok {
		if goal, err = w.Goal(ctx, name); err == nil {
			w.goals.Store(name, goal)
		}
	}
	var lag links.Lag
	if err == nil {
		lag, err = w.LagBehind(ctx, goal.(*links.Goal))
	}
	switch {
	case err == nil && lag.Entries == 0:
		return "", nil
	case err == nil:
		return fmt.Sprintf("%s lacks %s of %s in %s", w.To.ID, term.Count(lag.Entries, "entry"), w.From.ID, name), nil
	}
	if f := failure.Of(err); f.Code == failure.Refused || f.Code == failure.NotFound { // a full sync, or a new database
		return f.Message, nil
	}
	return "", err
}

// command returns the commands that run the way for some namespaces.
func (w *way) command(ctx context.Context, names []string, inbound []admin.Status) string {
	settings := w.settingsOption(ctx, names[0])
	options, topic := " --namespace "+strings.Join(names, ",")+settings, ""
	if len(inbound) > 0 {
		topic = links.KafkaLink(&inbound[0]).Topic
	} else if _, other, _ := w.Reverse().ThroughKafka(ctx, names[0]); other != "" {
		topic = "NEW-TOPIC"
	}
	if topic == "" {
		return fmt.Sprintf("`zankv-cdc sync --source %s --target %s%s`", w.From, w.To, options)
	}
	return fmt.Sprintf("`zankv-cdc sync --source %s --target kafka://BROKER/%s%s` and "+
		"`zankv-cdc sync --source kafka://BROKER/%[2]s --target %[4]s%[5]s`", w.From, topic, options, w.To, settings)
}

// settingsOption returns " --settings", unless the links are known to have run without it. A cluster that was
// rebuilt and forgotten has left no trace of its links, and needs the users most.
func (w *way) settingsOption(ctx context.Context, name string) string {
	option := " --settings"
	for _, l := range []links.Link{w.link, w.link.Reverse()} {
		_, noted, _ := l.To.Profile(name).Read(ctx) // a failure counts as no trace
		if p := noted[l.From.ID]; p != nil && p.Carried {
			return " --settings"
		} else if p != nil {
			option = ""
		}
	}
	return option
}

// feedsOf returns the changefeeds of a link for some databases: those in its source, and the consumers in its
// target if it goes through Kafka and no direct one runs.
func feedsOf(ctx context.Context, l links.Link, names []string) (outbound, inbound []admin.Status, err error) {
	if outbound, err = l.Feeds(ctx, names); err != nil {
		return nil, nil, err
	}
	targets, err := links.ListFeeds(ctx, l.To.Cluster, "")
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		if stateOf(outbound, name) != links.Runs {
			inbound = append(inbound, links.KafkaFeeds(targets, name, l.From.ID)...)
		}
	}
	if len(inbound) == 0 {
		return outbound, nil, nil
	}
	sources, err := links.ListFeeds(ctx, l.From.Cluster, "")
	for _, name := range names {
		for _, f := range links.KafkaFeeds(sources, name, "") {
			if slices.ContainsFunc(inbound, func(c admin.Status) bool {
				return links.KafkaLink(&c).Topic == links.KafkaLink(&f).Topic
			}) {
				outbound = append(outbound, f)
			}
		}
	}
	return outbound, inbound, err
}

// setPaused pauses or resumes some changefeeds of a cluster.
func setPaused(ctx context.Context, c links.End, all []admin.Status, paused bool) error {
	all = slices.DeleteFunc(slices.Clone(all), func(f admin.Status) bool { return f.Spec.Paused == paused })
	if len(all) == 0 {
		return nil
	}
	service, err := admin.Dial(c.Nodes())
	if err != nil {
		return err
	}
	defer service.Close()
	set := service.Resume
	if paused {
		set = service.Pause
	}
	for _, f := range all {
		if _, err := set(ctx, f.Spec.ID); err != nil {
			return fmt.Errorf("changefeed %s of %s: %w", f.Spec.ID, c.ID, err)
		}
	}
	return nil
}
