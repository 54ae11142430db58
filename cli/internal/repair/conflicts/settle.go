package conflicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/conflict"
)

// Side is one of the two sides of a conflict.
type Side uint8

const (
	Newest Side = 0 // whichever was written last; only for diverged keys
	Here   Side = 1 // the content stored in the cluster of the conflict log
	There  Side = 2 // the content that arrived
)

// String returns the side's name on the command line.
func (s Side) String() string {
	if s == Here {
		return "here"
	}
	return "there"
}

// Options say which row to settle, and how.
type Options struct {
	Row  *client.Row
	Side Side
	// Here is a client of the cluster whose log has the row. Other returns a client of the cluster
	// that the change came from; it is nil if the user didn't name that cluster. Apply closes
	// neither client.
	Here  *redis.Client
	Other func(context.Context) (*redis.Client, error)
	// Force writes even if the key has changed since the conflict.
	Force bool
	// Undo gets the content that is lost. It may be nil.
	Undo *apply.Undo
	// DryRun reads and plans, but writes nothing.
	DryRun bool
}

// Apply settles a row about a single register. It returns the command for that, or nil if none is needed. The
// caller has to remove the row itself. It fails with failure.Refused if the register isn't as the conflict left
// it, or if the content isn't available. It fails with failure.Conflict if the key was written during the call.
func Apply(ctx context.Context, o Options) (*apply.Command, error) {
	s := &settling{Options: o, here: reader{o.Here}}
	change, err := s.here.guard(ctx, o.Row.Record) // before the register is read, so that it covers that too
	if err != nil {
		return nil, explain(err, o.Row)
	}
	cmd, err := s.planRegister(ctx)
	if err == nil && cmd != nil && !o.DryRun {
		change.Commands = []*apply.Command{cmd}
		err = apply.Write(ctx, o.Here, o.Undo, change)
	}
	if err = cmp.Or(err, change.Err); err != nil {
		return nil, explain(err, o.Row)
	}
	return cmd, nil
}

func explain(err error, row *client.Row) error {
	if _, ok := errors.AsType[*failure.Failure](err); ok {
		return err
	}
	what := fmt.Sprintf("key %q", clip(row.Key()))
	switch {
	case errors.Is(err, apply.ErrChanged):
		return failure.New(failure.Conflict, "check it with conflicts show, and decide again",
			"a client wrote %s at the same moment: nothing was changed", what)
	case apply.Closed(err):
		return failure.New(failure.Refused, "resolve it in the cluster that clients write to, or first open this "+
			"one: POST /synceronly?enable=false",
			"%s: this cluster is closed to clients: %w", what, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// settling is the state of one Apply.
type settling struct {
	Options
	here reader
}

// planRegister returns the command that writes the row's register, or nil if none is needed.
func (s *settling) planRegister(ctx context.Context) (*apply.Command, error) {
	rec := s.Row.Record
	chosen, stands, standing := &rec.Here, &rec.Here, Here
	if s.Side == There {
		chosen = &rec.There
	}
	if rec.Action == conflict.Overwrite {
		stands, standing = &rec.There, There
	}
	now, err := s.here.register(ctx, rec)
	switch {
	case isWrongType(err) && !s.Force:
		return nil, s.changed("it has another type now")
	case err != nil && !isWrongType(err):
		return nil, err
	}
	if rec.Register == conflict.RegisterExpiry && !now.exists {
		return nil, failure.New(failure.Refused, "write the key again, or leave the row to expire",
			"key %q doesn't exist, so it can't get an expiry", clip(rec.Key))
	}
	same := err == nil && now.is(stands, rec)
	if !s.Force {
		switch {
		case err == nil && now.is(chosen, rec) && complete(chosen, rec) && now.expiryFits(chosen, rec):
			return nil, nil
		case !same && rec.Reason != conflict.Partly:
			return nil, s.changed(fmt.Sprintf("it holds %s, but the conflict left %s",
				now.text(rec), sideText(stands, rec)))
		case s.Side == standing && rec.Reason != conflict.Partly:
			return nil, nil
		}
	}
	content, err := s.content(ctx, chosen, now, same && s.Side == standing)
	if err != nil {
		return nil, err
	}
	return s.command(rec, content)
}

func (s *settling) changed(how string) error {
	return failure.New(failure.Refused, "check the key, and add --force to overwrite it",
		"key %q was changed since: %s", clip(s.Row.Key()), how)
}

// content returns the content of a side: from the row if it is complete there, else from the
// cluster that has it.
func (s *settling) content(ctx context.Context, side *conflict.Side, now content, standing bool) (content, error) {
	rec := s.Row.Record
	switch {
	case complete(side, rec):
		return contentOf(side), nil
	case standing:
		return now, nil
	case s.Other == nil:
		return content{}, failure.New(failure.Refused, "name the other cluster with --other HOST:GRPC; the content "+
			"is read from there if it is unchanged",
			"key %q: the row doesn't hold the whole content for --side %s (%d bytes)", clip(rec.Key), s.Side, side.Size)
	}
	other, err := s.Other(ctx)
	if err != nil {
		return content{}, err
	}
	got, err := reader{other}.register(ctx, rec)
	if err != nil {
		return content{}, fmt.Errorf("the other cluster: %w", err)
	}
	if !got.is(side, rec) && !s.Force {
		return content{}, failure.New(failure.Refused, "check the key in the other cluster; --force takes its "+
			"current content",
			"key %q: --side %s stands for %s, but the other cluster holds %s",
			clip(rec.Key), s.Side, sideText(side, rec), got.text(rec))
	}
	return got, nil
}

// command returns the command that writes content to the row's register.
func (s *settling) command(rec *conflict.Record, c content) (*apply.Command, error) {
	key := rec.Key
	switch {
	case rec.Register == conflict.RegisterElement:
		return elementCommand(rec, c), nil
	case rec.Register == conflict.RegisterExpiry && c.expireAt == 0:
		return apply.NewCommand("PERSIST", key), nil
	case c.expired() && !s.Force:
		return nil, failure.New(failure.Refused, "--force removes the key",
			"key %q: the content for --side %s expired at %s", clip(key), s.Side, instant(c.expireAt))
	case rec.Register == conflict.RegisterExpiry:
		return apply.NewCommand("PEXPIREAT", key, decimal(c.expireAt)), nil
	case !c.exists || c.expired():
		return apply.NewCommand("DEL", key), nil
	case c.kind == event.TypeString && rec.Op == event.OpValue:
		return apply.NewCommand("SET", key, c.value, "KEEPTTL"), nil
	case c.kind == event.TypeString && c.expireAt != 0:
		return apply.NewCommand("SET", key, c.value, "PXAT", decimal(c.expireAt)), nil
	case c.kind == event.TypeString:
		return apply.NewCommand("SET", key, c.value), nil
	}
	whole := apply.Content{Dump: c.payload(), ExpireAt: c.expireAt}
	return whole.Restore(key), nil
}

func elementCommand(rec *conflict.Record, c content) *apply.Command {
	key, sub := rec.Key, rec.Sub
	switch t := rec.There.Type; {
	case t == event.TypeHash && c.exists && c.score != 0:
		return apply.NewCommand("HSETEX", key, "PXAT", decimal(int64(c.score)), "FIELDS", "1", sub, c.value)
	case t == event.TypeHash && c.exists:
		return apply.NewCommand("HSET", key, sub, c.value)
	case t == event.TypeHash:
		return apply.NewCommand("HDEL", key, sub)
	case t == event.TypeSet && c.exists:
		return apply.NewCommand("SADD", key, sub)
	case t == event.TypeSet:
		return apply.NewCommand("SREM", key, sub)
	case c.exists:
		return apply.NewCommand("ZADD", key, score(c.score), sub)
	}
	return apply.NewCommand("ZREM", key, sub)
}
