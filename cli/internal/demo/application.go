package demo

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
)

// orderEvery is the time between two writes of the application.
const orderEvery = 100 * time.Millisecond

// application writes orders through an ordinary Sentinel client, which knows nothing of ZanKV.
type application struct {
	client *redis.Client
	cancel context.CancelFunc
	done   chan struct{}

	orders atomic.Int64           // the keys orders:1 to orders:N are acknowledged
	server atomic.Pointer[string] // that acknowledged the last one
	pause  atomic.Int64           // the longest time that an order took, in ns
}

// quietLog keeps the client's remarks about Sentinels out of the story.
type quietLog struct{}

func (quietLog) Printf(context.Context, string, ...any) {}

func startApplication(sentinel string) *application {
	redis.SetLogger(quietLog{})
	ctx, cancel := context.WithCancel(context.Background())
	app := &application{cancel: cancel, done: make(chan struct{})}
	app.server.Store(new(""))
	var dialed atomic.Pointer[string]
	app.client = redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "default", SentinelAddrs: []string{sentinel}, PoolSize: 1,
	})
	app.client.AddHook(noteDials{&dialed})
	go func() {
		defer close(app.done)
		for ctx.Err() == nil {
			if app.order(ctx) {
				app.server.Store(dialed.Load())
				app.orders.Add(1)
			}
			_ = wait.For(ctx, orderEvery) // the loop checks ctx
		}
	}()
	return app
}

// order writes the next order. It repeats the write until it is acknowledged, or ctx ends.
func (app *application) order(ctx context.Context) bool {
	n, began := app.orders.Load()+1, time.Now()
	for app.client.Set(ctx, orderKey(n), "paid", 0).Err() != nil {
		if wait.For(ctx, orderEvery/10) != nil {
			return false
		}
	}
	app.pause.Store(max(app.pause.Load(), int64(time.Since(began))))
	return true
}

func orderKey(n int64) string { return fmt.Sprint("orders:", n) }

func (app *application) stop() {
	app.cancel()
	<-app.done
	_ = app.client.Close() // nothing is in flight
}

// noteDials is a hook that notes the address of the client's latest connection.
type noteDials struct{ address *atomic.Pointer[string] }

func (h noteDials) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := next(ctx, network, address)
		if err == nil {
			h.address.Store(new(conn.RemoteAddr().String()))
		}
		return conn, err
	}
}

func (noteDials) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (noteDials) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
