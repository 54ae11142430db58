package switchover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// carriers are the links of a planned switch, in both directions.
type carriers struct {
	*run
	// forward are the direct changefeeds from From to To, and topic is that of a link through Kafka.
	forward []admin.Status
	topic   string
	// pulse watches that way, and flows says that it was seen to work.
	pulse *links.Pulse
	flows bool
	// relayed are the third clusters whose changes get to To only through From.
	relayed []string
	// flowsBack names the changefeeds that carry changes from To to From, once they do.
	flowsBack string
	// unopened returns errOvertaken if To was opened since the run began.
	unopened func(context.Context) error
}

// keepFeeds names the links from From to To, which go on. They carry From's time, without which
// neither cluster removes expired keys and tombstones.
func (c *carriers) keepFeeds(context.Context) (string, error) {
	switch {
	case !c.flows && (len(c.relayed)+len(c.forward) > 0 || c.topic != ""):
		return "left as it is: this run hasn't seen it deliver", nil
	case len(c.relayed) > 0:
		return "left running: it relays the changes of " + strings.Join(c.relayed, ", "), nil
	case len(c.forward) > 0:
		return "left running: " + names(c.forward), nil
	case c.topic != "":
		return "left running: the link through Kafka topic " + c.topic, nil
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
func (c *carriers) carried(ctx context.Context) error {
	for began := time.Now(); ; {
		all, err := c.link.Feeds(ctx, c.journal.Namespaces)
		if err != nil {
			return err
		}
		c.forward = all
		problem, err := c.unmoved(ctx)
		if err != nil {
			return err
		}
		if c.pulse, c.flows = nil, false; problem == nil {
			if len(c.forward) > 0 || c.topic != "" {
				c.pulse = &links.Pulse{Link: c.link}
				_, err = c.pulse.Silent(ctx, c.journal.Namespaces)
			}
			return err
		}
		if time.Since(began) > settle { // a process may just be taking over
			return c.refuseUnlessForced(problem)
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
	}
}

const awaitsPulse = "waiting for a sign of life from the link of %s; an idle one sends it every 10 s"

// awaitForward waits until the links that carried has found were seen to deliver.
func (c *carriers) awaitForward(ctx context.Context) error {
	for began, told := time.Now(), false; c.pulse != nil; {
		silent, err := c.pulse.Silent(ctx, c.journal.Namespaces)
		if c.flows = len(silent) == 0; c.flows || err != nil {
			return err
		}
		if !told && time.Since(began) > settle {
			told = true
			c.progress(awaitsPulse, c.link.From.ID)
		}
		if time.Since(began) > links.PulseWithin {
			return c.refuseUnlessForced(failure.New(failure.Refused,
				"check that its syncer runs and reaches both clusters: zankv-cdc doctor --nodes "+c.From.String(),
				"the link of %s from %s to %s has delivered nothing for %s", strings.Join(silent, ", "), c.link.From.ID,
				c.link.To.ID, links.PulseWithin))
		}
		if err := wait.For(ctx, slowPoll); err != nil {
			return err
		}
	}
	return nil
}

// unmoved returns why changes don't go to To although there are links for it, or nil.
func (c *carriers) unmoved(ctx context.Context) (*failure.Failure, error) {
	for _, ns := range c.journal.Namespaces {
		direct := slices.DeleteFunc(slices.Clone(c.forward),
			func(s admin.Status) bool { return s.Spec.Namespace != ns })
		if links.StateOf(direct) == links.Runs {
			continue
		}
		state, topic, err := c.link.ThroughKafka(ctx, ns)
		switch {
		case err != nil:
			return nil, err
		case state == links.Runs:
			c.topic = topic
		case len(direct) > 0:
			return c.resting(&direct[len(direct)-1]), nil
		case topic != "":
			return failure.New(failure.Refused, fmt.Sprintf("start or resume its producer and its consumer; "+
				"zankv-cdc doctor says which one, with --nodes %s and with --nodes %s", c.From, c.To),
				"the link of %s from %s to %s through Kafka topic %s doesn't run: %s",
				ns, c.link.From.ID, c.link.To.ID, topic, state), nil
		}
	}
	return nil, nil
}

// resting returns why a changefeed from From to To doesn't run.
func (c *carriers) resting(s *admin.Status) *failure.Failure {
	if s.Spec.Paused {
		return failure.New(failure.Refused,
			fmt.Sprintf("resume it: zankv-cdc changefeed resume --nodes %s -c %s", c.From, s.Spec.ID),
			"changefeed %s, which leads from %s to %s, is paused", s.Spec.ID, c.link.From.ID, c.link.To.ID)
	}
	return failure.New(failure.Refused, fmt.Sprintf("start one: zankv-cdc sync --source %s --target %s --namespace %s", c.From, c.To, s.Spec.Namespace),
		"no syncer runs changefeed %s, which leads from %s to %s", s.Spec.ID, c.link.From.ID, c.link.To.ID)
}

// findRelays says which third clusters go on to need From. It reports whether one sends changes to From or To.
func (c *carriers) findRelays(ctx context.Context) (thirds bool, err error) {
	var fed []string // get To's changes only through From
	only := func(all, from, to []string) []string {
		for _, id := range from {
			if id != c.link.To.ID && !slices.Contains(to, id) && !slices.Contains(all, id) {
				all = append(all, id)
			}
		}
		return all
	}
	for _, ns := range c.journal.Namespaces {
		from, err := c.From.Places(ctx, ns)
		if err != nil {
			return false, err
		}
		to, err := c.To.Places(ctx, ns)
		if err != nil {
			return false, err
		}
		senders := slices.Concat(links.Senders(from, ns), links.Senders(to, ns))
		thirds = thirds || len(only(nil, senders, []string{c.link.From.ID})) > 0
		c.relayed = only(c.relayed, links.Senders(from, ns), links.Senders(to, ns))
		fed = only(fed, links.Peers(from), links.Peers(to))
	}
	if len(fed) > 0 {
		c.warn("%s has no link to %s. Its writes get there through %s, if the syncers from and to that keep running",
			c.link.To.ID, strings.Join(fed, ", "), c.link.From.ID)
	}
	return thirds, nil
}
