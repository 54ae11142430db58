package source

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/command/rdb"
)

// KeysOf asks the last known master for the keys of a command.
func (m *Master) KeysOf(ctx context.Context, args [][]byte) ([]string, error) {
	line := make([]any, len(args))
	for i, arg := range args {
		line[i] = arg
	}
	return m.client(m.Address()).CommandGetKeys(ctx, line...).Result()
}

// Dump reads keys of one database at the offset in the returned Info. It sets their ExpireAt. The payload of an
// absent key is nil.
func (m *Master) Dump(ctx context.Context, keys []rdb.Key) (Info, [][]byte, error) {
	server, err := m.Look(ctx)
	if err != nil {
		return nil, nil, err
	}
	ask, base := "pexpiretime", int64(0)
	if !server.AtLeast(7, 0) {
		ask, base = "pttl", time.Now().UnixMilli()
	}
	c := m.config.Client(m.Address(), int(keys[0].Database))
	defer c.Close()
	tx := c.TxPipeline()
	state := tx.Info(ctx, "replication") // first, because a DUMP may expire its key
	dumps, expiries := make([]*redis.StringCmd, len(keys)), make([]*redis.Cmd, len(keys))
	for i := range keys {
		dumps[i], expiries[i] = tx.Dump(ctx, string(keys[i].Name)), tx.Do(ctx, ask, keys[i].Name)
	}
	all, _ := tx.Exec(ctx) // the commands have the errors
	for _, one := range all {
		if bad := one.Err(); bad != nil && !errors.Is(bad, redis.Nil) && (err == nil || redis.IsExecAbortError(err)) {
			err = bad
		}
	}
	payloads := make([][]byte, len(keys))
	for i := range keys {
		if at, _ := expiries[i].Int64(); at != -2 && dumps[i].Err() == nil {
			if payloads[i] = []byte(dumps[i].Val()); at >= 0 {
				keys[i].ExpireAt = base + at
			}
		}
	}
	return parseInfo(state.Val()), payloads, err
}
