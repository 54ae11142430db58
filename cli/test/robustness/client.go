package robustness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// Client runs commands one at a time on one node.
type Client struct {
	redis  *redis.Client
	prefix string // put before each key
}

// answerLimit is how long a client waits for an answer. After it, the command's outcome is unknown.
const answerLimit = 3 * time.Second

// Dial returns a client of a node. It never retries a command, because a command that was sent once
// must not be executed twice.
func Dial(addr, prefix string, resp int) *Client {
	return &Client{prefix: prefix, redis: redis.NewClient(&redis.Options{
		Addr: addr, Protocol: resp, MaxRetries: -1, PoolSize: 1,
		DialTimeout: time.Second, DialerRetries: 1, ReadTimeout: answerLimit, WriteTimeout: time.Second, ContextTimeoutEnabled: true,
	})}
}

// patientClient returns a client of a namespace for commands whose outcome must be known: those that
// prepare a test and check its result. A busy machine doesn't reach its timeouts.
func patientClient(n *processes.Node, namespace string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: n.Bound(namespace), MaxRetries: -1, ContextTimeoutEnabled: true,
		DialTimeout: testkit.Patience, ReadTimeout: testkit.Patience, WriteTimeout: testkit.Patience,
	})
}

// Close drops the connection.
func (c *Client) Close() { _ = c.redis.Close() }

// errNotRun means that the command had no effect and will have none.
var errNotRun = errors.New("robustness: the command was not run")

// Run sends a command. The error is errNotRun, wrapped with the reason. Every other failure is an
// unknown outcome, with its reason in Output.Why.
func (c *Client) Run(ctx context.Context, in Input) (Output, error) {
	key := c.prefix + in.Key
	var out Output
	var err error
	switch in.Op {
	case Get:
		out.Value, err = c.redis.Get(ctx, key).Result()
		if errors.Is(err, redis.Nil) {
			return Output{Absent: true}, nil
		}
	case Set:
		err = c.redis.Set(ctx, key, in.Value, 0).Err()
	case SetNX:
		out.N, err = c.redis.Do(ctx, "SETNX", key, in.Value).Int64()
	case Incr:
		out.N, err = c.redis.Incr(ctx, key).Result()
	case Del:
		out.N, err = c.redis.Del(ctx, key).Result()
	}
	if err == nil {
		return out, nil
	}
	return classify(err)
}

// refusals are the prefixes of errors that promise that the command had no effect and will have
// none.
var refusals = []string{"ERR_CLUSTER_CHANGED", "CLUSTERDOWN", "BUSY", "MOVED", "NOAUTH", "The cluster is only allowing syncer write"}

// notInteger is Redis's error text.
const notInteger = "ERR value is not an integer or out of range"

// classify returns the outcome that an error means.
func classify(err error) (Output, error) {
	var reply redis.Error
	if errors.As(err, &reply) {
		text := reply.Error()
		if text == notInteger {
			return Output{NotInteger: true}, nil
		}
		for _, r := range refusals {
			if strings.HasPrefix(text, r) {
				return Output{}, fmt.Errorf("%w: %w", errNotRun, err)
			}
		}
		return Output{Unknown: true, Why: text}, nil
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return Output{}, fmt.Errorf("%w: %w", errNotRun, err)
	}
	return Output{Unknown: true, Why: err.Error()}, nil
}
