package redisstream

import (
	"context"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// newClient returns a client that sends its caller's commands over open, once, and nothing else. Use it
// through one Conn, which never dials again.
func newClient(open net.Conn) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr:   open.RemoteAddr().String(),
		Dialer: func(context.Context, string, string) (net.Conn, error) { return timedWrites{open}, nil },

		Protocol: 2, DisableIdentity: true, MaxRetries: -1, PoolSize: 1, PipelinePoolSize: -1,
		ReadTimeout: answerWithin, WriteTimeout: -2, // -2 leaves the deadline to timedWrites
		ReadBufferSize: 4 << 10, WriteBufferSize: 4 << 10, // there is a client for each partition
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	c.AddHook(noHello{})
	return c
}

// timedWrites bounds each write. go-redis would bound a whole batch, which takes long on a slow network.
type timedWrites struct{ net.Conn }

func (c timedWrites) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(answerWithin)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// noHello drops the HELLO with which go-redis begins. It ignores an error in reply to that, so the
// operator would never read why a full or protected server has closed the connection.
type noHello struct{}

func (noHello) DialHook(next redis.DialHook) redis.DialHook { return next }
func (noHello) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (noHello) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "hello" {
			return nil
		}
		return next(ctx, cmd)
	}
}
