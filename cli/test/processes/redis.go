package processes

import (
	"context"
	"path/filepath"
	"strconv"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// Redis is a redis-server on a free port of 127.0.0.1.
type Redis struct {
	*Process
	Port int
}

// StartRedis starts the program redis-server with its files in dir, and returns when it serves. It
// saves nothing unless args say so. On an error it leaves no process running.
func StartRedis(ctx context.Context, program, dir string, args ...string) (*Redis, error) {
	port, err := freeport.Range(1)
	if err != nil {
		return nil, err
	}
	args = append([]string{"--bind", loopback, "--port", strconv.Itoa(port), "--dir", dir, "--save", ""}, args...)
	r := &Redis{Process: New("redis-server", filepath.Join(dir, "redis.log"), program, args...), Port: port}
	if err := r.StartUntil(ctx, "Ready to accept connections"); err != nil {
		return nil, err
	}
	return r, nil
}

// Addr returns the address for clients.
func (r *Redis) Addr() string { return local(r.Port) }
