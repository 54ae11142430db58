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
)

// The keys of a batch are read from the cluster together.
const (
	batchKeys  = 1000
	batchBytes = 8 << 20
)

const unlogged = "its earlier value isn't in the log"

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
	// unsure has the lines that offer earlier values. They follow the batch's other lines, because apply needs
	// further round trips whenever a key repeats.
	unsure []byte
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
	case t.changes == 0 && t.doubt.why == "":
	case t.repair == nil && t.held == "" && !t.lostChanges && t.doubt.why == "":
		p.summary.count(p.database, t, intact, "")
	default:
		p.batch, p.bytes = append(p.batch, t), p.bytes+t.size()+t.doubt.size()
		if len(p.batch) == batchKeys || p.bytes > batchBytes {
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
		_, err = p.out.Write(p.unsure)
		p.unsure = nil
		return err
	})
}

// write adds the lines that a key needs.
func (p *planner) write(t *timeline, read *apply.Content, now int64) error {
	present, err := contentOf(read)
	if err != nil {
		return err
	}
	if present.dropExpired(now); !present.exists() && !read.TooLarge {
		present = cmp.Or(vanished(t, now), present)
	}
	spared := spare(t, present, now)
	future, left := decide(t, present, now)
	if read.TooLarge || future != nil && future != present && !p.limits.admit(future) {
		future, left = nil, tooLarge
	}
	fate := fateOf(present, future, left)
	if fate != intact {
		lines, err := linesFor(present, future, left)
		if err != nil {
			return err
		}
		if e := lines[0]; read.TooLarge {
			e.Note = left
		} else if e.Sum != "" && e.Patch == nil {
			e.Sum = read.Sum() // a field may have expired since
		}
		if _, err := p.out.Write(p.appendLines(nil, t, lines)); err != nil {
			return err
		}
	}
	if fate == restored || fate == removed {
		p.summary.Repairs++
		t.doubt.noteRepair(present, future)
	}
	partly := fate != leftAlone && spared != nil
	if fate != leftAlone && t.doubt.why != "" && (!partly || t.doubt.remains()) {
		if offered, err := p.offerEarlier(t, future, now); err != nil {
			return err
		} else if offered {
			fate, left = unsure, t.doubt.why
		}
	}
	if partly {
		lines, err := linesFor(future, spared.givenUp(present, future), spared.why)
		if err != nil {
			return err
		}
		p.unsure, fate, left = p.appendLines(p.unsure, t, lines), leftAlone, spared.why
	}
	p.summary.count(p.database, t, fate, left)
	return nil
}

func fateOf(present, future *content, left string) fate {
	switch {
	case left != "":
		return leftAlone
	case future.equal(present):
		return intact
	case future.exists():
		return restored
	}
	return removed
}

func (p *planner) appendLines(dst []byte, t *timeline, lines []*plan.Entry) []byte {
	for _, e := range lines {
		e.Key, e.Database = t.key, p.database
		if dst = plan.Append(dst, e); e.Choice == plan.Put {
			p.summary.puts++
		}
	}
	return dst
}

// offerEarlier adds the line that gives up the later writes of damaged registers, unless those only repaired them.
func (p *planner) offerEarlier(t *timeline, future *content, now int64) (bool, error) {
	earlier, why := t.doubt.earlier(future), "unsure: "+t.doubt.why
	switch earlier.dropExpired(now); {
	case !earlier.known():
		earlier, why = nil, why+", and "+unlogged
	case !t.doubt.lasting && earlier.equal(future):
		return false, nil
	case earlier.equal(future) || !p.limits.admit(earlier):
		earlier = nil
	}
	lines, err := linesFor(future, earlier, why)
	p.unsure = p.appendLines(p.unsure, t, lines)
	return true, err
}

// decide returns a key's content without the damage, or nil if there is none to offer. left is the reason why the
// plan leaves the key, or "".
func decide(t *timeline, present *content, now int64) (future *content, left string) {
	if t.lostChanges {
		return nil, t.lost
	}
	r, left := t.repair, t.held
	if r == nil && left == "" {
		return present, ""
	} else if r == nil {
		return nil, left
	}
	t.complete(present)
	lapsed := r.want.expired(now)
	t.is.dropExpired(now)
	r.want.dropExpired(now)
	if !r.want.known() {
		return nil, cmp.Or(left, unlogged)
	}
	switch future = rebase(&t.is, &r.want, present); {
	case left != "" || !r.want.exists() && !present.exists():
	case r.dependent() != "":
		left = "a later " + r.dependent() + " built on the damage"
	case t.is.equal(&r.want):
		return present, ""
	case future == nil:
		left = "it changed while the plan was made"
	case r.kept != "":
		left = "a later " + r.kept + " built on the damage"
	case lapsed && r.written:
		left = "its earlier expiry has passed, but a client has written it since"
	}
	return cmp.Or(future, &r.want), left
}
