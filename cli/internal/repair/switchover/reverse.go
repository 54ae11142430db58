package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// syncCommand returns the command that replicates To to From.
func (c *carriers) syncCommand() string {
	settings, _ := c.journal.Application.options()
	names := strings.Join(links.Homes(nil, c.journal.Namespaces), ",") + settings
	if c.topic != "" {
		return fmt.Sprintf("zankv-cdc sync --source %s --target kafka://BROKER/TOPIC --namespace %s, and "+
			"zankv-cdc sync --source kafka://BROKER/TOPIC --target %s, with another TOPIC than %s",
			c.To, names, c.From.String()+settings, c.topic)
	}
	return fmt.Sprintf("zankv-cdc sync --source %s --target %s --namespace %s", c.To, c.From, names)
}

// startReverse makes sure that changes go from To to From. It resumes paused changefeeds, and waits
// for a syncer where none runs.
func (c *carriers) startReverse(ctx context.Context) (string, error) {
	if c.flowsBack != "" {
		return c.flowsBack, nil
	}
	if c.NoReverse {
		return "skipped (--no-reverse). Later: " + c.syncCommand(), nil
	}
	service, err := admin.Dial(c.To.Nodes())
	if err != nil {
		return "", err
	}
	defer service.Close()
	told := time.Now().Add(tell - 10*tell) // a syncer needs a moment to begin
	pulse := links.Pulse{Link: c.link.Reverse()}
	for began := time.Now(); ; {
		silent, err := pulse.Silent(ctx, c.journal.Namespaces)
		if err != nil {
			return "", err
		}
		all, err := c.link.Reverse().Feeds(ctx, c.journal.Namespaces)
		if err != nil {
			return "", err
		}
		if err := c.resume(ctx, service, all); err != nil {
			return "", err
		}
		idle, topic, err := c.idle(ctx, all)
		switch {
		case err != nil:
			return "", err
		case len(idle) == 0 && len(silent) > 0 && time.Since(began) < links.PulseWithin:
			if time.Since(told) >= 10*tell+settle {
				told = time.Now()
				c.progress(awaitsPulse, c.link.To.ID)
			}
			if err := wait.For(ctx, slowPoll); err != nil {
				return "", fmt.Errorf("nothing of %s has arrived in %s yet: %w", c.link.To.ID, c.link.From.ID, err)
			}
			continue
		case len(idle) == 0 && len(silent) > 0:
			idle = []string{"namespace " + strings.Join(silent, ", ") + " that reaches " + c.link.From.ID}
		case len(idle) == 0 && topic != "":
			return "running: the link through Kafka topic " + topic, nil
		case len(idle) == 0:
			return "running: " + names(all), nil
		}
		if time.Since(told) >= 10*tell {
			told = time.Now()
			c.say(Line{Step: stepReverse, State: Running, // also during the check
				Message: fmt.Sprintf("waiting for a syncer of %s. On two machines, for a hot standby, run: %s",
					strings.Join(idle, ", "), c.syncCommand())})
		}
		if err := wait.For(ctx, poll); err != nil {
			return "", fmt.Errorf("no syncer runs for %s: run %s, or leave it for later with --no-reverse: %w",
				strings.Join(idle, ", "), c.syncCommand(), err)
		}
	}
}

// wayBack warns if a namespace has no changefeed from To to From yet. The switch would wait for one
// while clients can write to neither cluster.
func (c *carriers) wayBack(ctx context.Context) error {
	if c.NoReverse {
		return nil
	}
	all, err := c.link.Reverse().Feeds(ctx, c.journal.Namespaces)
	if err != nil {
		return err
	}
	for _, ns := range c.journal.Namespaces {
		_, topic, err := c.link.Reverse().ThroughKafka(ctx, ns)
		if err != nil {
			return err
		}
		if topic == "" && !slices.ContainsFunc(all, func(s admin.Status) bool { return s.Spec.Namespace == ns }) {
			c.warn("no changefeed of %s replicates namespace %s back yet, and the switch waits for one. Start "+
				"this, or add --no-reverse: %s",
				c.link.To.ID, ns, c.syncCommand())
		}
	}
	return nil
}

func (c *carriers) resume(ctx context.Context, service *admin.Client, all []admin.Status) error {
	for _, s := range all {
		if !s.Spec.Paused {
			continue
		}
		if !slices.Contains(c.journal.Resumed, s.Spec.ID) {
			c.journal.Resumed = append(c.journal.Resumed, s.Spec.ID)
		}
		if _, err := service.Resume(ctx, s.Spec.ID); err != nil {
			return fmt.Errorf("resuming changefeed %s of %s: %w", s.Spec.ID, c.link.To.ID, err)
		}
	}
	return nil
}

// idle returns the namespaces that lack a link from To to From with an owner for every partition. all
// are the direct changefeeds. topic is set if a namespace goes through Kafka instead.
func (c *carriers) idle(ctx context.Context, all []admin.Status) (without []string, topic string, err error) {
	for _, ns := range c.journal.Namespaces {
		if slices.ContainsFunc(all, func(s admin.Status) bool {
			return s.Spec.Namespace == ns && !s.Spec.Paused &&
				links.Owned(&s)
		}) {
			continue
		}
		switch state, name, err := c.link.Reverse().ThroughKafka(ctx, ns); {
		case err != nil:
			return nil, "", err
		case state == links.Runs:
			topic = name
		default:
			without = append(without, "namespace "+ns)
		}
	}
	return without, topic, nil
}

// adopt prepares From for To's changes from here on.
func (c *carriers) adopt(ctx context.Context) (string, error) {
	if c.NoReverse { // both clusters would keep expired keys and tombstones for a link that may never run
		return "skipped (--no-reverse): a new reverse link starts with a full sync", nil
	}
	if c.flowsBack == "" {
		if err := c.adoptAll(ctx); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("new writes to %s replicate to %s without a full sync",
		c.link.To.ID, c.link.From.ID), nil
}

// adoptAll makes To's present positions the checkpoints in From, which has all that was made in To until now.
// If another run opened To meanwhile, that would skip its clients' writes. So it leaves a link alone that
// works, and otherwise checks To's role after it has read the positions.
func (c *carriers) adoptAll(ctx context.Context) error {
	return c.withChecksums(func(from, to *equal.Cluster) error {
		return inParallel(ctx, c.journal.Namespaces, func(ctx context.Context, ns string) error {
			if c.linkedBack(ctx, ns) {
				return nil
			}
			err := equal.AdoptPresent(ctx, to, from, ns, c.unopened)
			if errors.Is(err, errOvertaken) {
				return err
			}
			return client.Wrong("namespace "+ns, err)
		})
	})
}

// linkedBack reports whether a link from To has an owner, and checkpoints in From.
func (c *carriers) linkedBack(ctx context.Context, ns string) bool {
	back := c.link.Reverse()
	if state, _, err := back.State(ctx, []string{ns}); err != nil || state != links.Runs {
		return false
	}
	_, err := back.Lag(ctx, ns)
	return err == nil
}

// prepareReverse has changes go from To to From before clients are shut out, so that they needn't
// wait for it.
func (c *carriers) prepareReverse(ctx context.Context) error {
	if c.NoReverse {
		return nil
	}
	if c.Verify != VerifyFull {
		if err := c.adoptAll(ctx); err != nil {
			return err
		}
	} else if slices.ContainsFunc(c.journal.Namespaces, func(ns string) bool { return !c.linkedBack(ctx, ns) }) {
		return c.wayBack(ctx) // whether they are equal isn't known yet
	}
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	found, err := c.startReverse(ctx)
	c.flowsBack = found
	return err
}
