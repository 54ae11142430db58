package undo

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// The keys of a batch are read from the cluster together.
const (
	batchKeys  = 1000
	batchBytes = 8 << 20
)

const tooLarge = "it is too large to be written at once; restore --only can bring it back"

// planner turns the timelines of a database into lines of the plan.
type planner struct {
	out      io.Writer
	summary  *Summary
	client   *redis.Client
	database int
	limits   sizeLimits

	batch []*timeline
	bytes int
}

// sizeLimits are the largest key and the largest string that RESTORE takes.
type sizeLimits struct{ key, value int }

// askLimits assumes the defaults if the login may not ask. apply names a key that exceeds the real limits.
func askLimits(ctx context.Context, client *redis.Client) sizeLimits {
	config := client.ConfigGet(ctx, "*max-*").Val()
	key, _ := strconv.Atoi(config["proto-max-bulk-len"])
	value, _ := strconv.Atoi(config["max-value-bytes"])
	return sizeLimits{min(cmp.Or(key, maxKeyBytes), maxKeyBytes), cmp.Or(value, limits.Value)}
}

func (l sizeLimits) admit(c *content) bool {
	return c.size() <= l.key && (!c.kind.OneValue() || c.size() <= l.value)
}

func (p *planner) add(ctx context.Context, t *timeline) error {
	switch {
	case t.changes == 0:
	case t.repair == nil && t.moved == "" && !t.lostChanges:
		p.summary.count(p.database, t, nil, "")
	default:
		if p.batch, p.bytes = append(p.batch, t), p.bytes+t.size(); len(p.batch) == batchKeys || p.bytes > batchBytes {
			return p.flush(ctx)
		}
	}
	return ctx.Err()
}

// flush writes the lines of the batch.
func (p *planner) flush(ctx context.Context) error {
	batch, keys := p.batch, make([][]byte, len(p.batch))
	p.batch, p.bytes = nil, 0
	for i, t := range batch {
		keys[i] = t.key
	}
	return apply.Batches(ctx, keys, []*redis.Client{p.client}, func(from, to int) error {
		read, err := apply.Read(ctx, p.client, keys[from:to]...)
		if err != nil {
			return err
		}
		now, err := p.client.Time(ctx).Result() // this machine's clock must not make a key expire
		if err != nil {
			return fmt.Errorf("read the cluster's time: %w", err)
		}
		for i, t := range batch[from:to] {
			if err := p.write(t, &read[i], now.UnixMilli()); err != nil {
				return fmt.Errorf("key %.80q: %w", t.key, err)
			}
		}
		clear(batch[from:to])
		return nil
	})
}

// write adds the line of a key, unless it needs none.
func (p *planner) write(t *timeline, read *apply.Content, now int64) error {
	present, err := contentOf(read)
	if err != nil {
		return err
	}
	present.dropExpired(now)
	future, left := decide(t, present, now)
	if read.TooLarge || future != nil && !p.limits.admit(future) {
		future, left = nil, tooLarge
	}
	if left == "" && future.equal(present) {
		p.summary.count(p.database, t, nil, "")
		return nil
	}
	e := &plan.Entry{Choice: plan.Put, Key: t.key, Database: p.database}
	if future != nil {
		e.Sum, e.ExpireAt = read.Sum(), future.expireAt
		if e.Dump, err = future.dump(); err != nil {
			return err
		}
	}
	switch {
	case read.TooLarge:
		e.Choice, e.Note = plan.Leave, left
	case future == nil:
		e.Choice, e.Note = plan.Leave, left+"; now: "+describe(present, &content{})
	case left != "":
		e.Choice, e.Note = plan.Leave, left+"; now: "+describe(present, future)+"; with put: "+describe(future, present)
	default:
		e.Note = "now: " + describe(present, future) + "; future: " + describe(future, present)
	}
	p.summary.count(p.database, t, e, left)
	_, err = p.out.Write(plan.Append(nil, e))
	return err
}

// decide returns a key's content without the damage, or nil if there is none to offer. left is the reason why the
// plan leaves the key, or "".
func decide(t *timeline, present *content, now int64) (future *content, left string) {
	if t.lostChanges {
		return nil, t.lost
	}
	if t.moved != "" {
		left = "a later " + term.Plain(t.moved) + " moved damaged data to another key"
	}
	r := t.repair
	if r == nil {
		return nil, left
	}
	t.complete(present)
	lapsed := r.want.expired(now)
	t.is.dropExpired(now)
	r.want.dropExpired(now)
	switch {
	case !r.want.known():
		return nil, "its earlier value isn't in the log"
	case left != "" || !r.want.exists() && !present.exists():
	case r.dependent() != "":
		left = "a later " + term.Plain(r.dependent()) + " built on the damage"
	case t.is.equal(&r.want):
		return present, ""
	case !t.is.equal(present):
		left = "it changed while the plan was made"
	case r.kept != "":
		left = "a later " + r.kept + " built on the damage"
	case lapsed && r.written:
		left = "its earlier expiry has passed, but a client has written it since"
	}
	return &r.want, left
}
