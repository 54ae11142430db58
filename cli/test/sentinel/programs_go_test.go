package sentinel

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/zankv/zankv/cdc/base/wait"
)

// followArg makes the test program one of those in testdata/README.md.
const followArg = "follow"

// goProgram is the name of a library.
type goProgram string

// follow runs the program until it is killed.
func (p goProgram) follow() error {
	start := map[goProgram]func(context.Context, []string) error{
		"go-redis": p.goRedis, "rueidis": p.rueidis, "asynq": p.asynq,
	}[p]
	if err := start(context.Background(), strings.Split(os.Getenv("SENTINELS"), ",")); err != nil {
		return err
	}
	select {}
}

func (p goProgram) say(role string, n any) { fmt.Println(p, role, n) }

// repeat calls step with 1, 2, 3 and so on.
func (p goProgram) repeat(role string, step func(n int) error) {
	for n := 1; ; n++ {
		if err := step(n); err != nil {
			p.say("failed "+role+":", err)
		} else if role == writer {
			p.say(role, n)
		}
		_ = wait.For(context.Background(), pace) // it never ends
	}
}

func (p goProgram) consume(pop func() ([]string, error)) {
	p.repeat(consumer, func(int) error {
		for {
			popped, err := pop()
			if err != nil {
				return err
			}
			p.say(consumer, popped[1])
		}
	})
}

func (p goProgram) key(suffix any) string { return fmt.Sprint(p, ":", suffix) }

func (p goProgram) goRedis(ctx context.Context, sentinels []string) error {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "default", SentinelAddrs: sentinels})
	go p.repeat(writer, func(n int) error { return client.Incr(ctx, p.key(n)).Err() })
	go p.consume(func() ([]string, error) { return client.BLPop(ctx, 0, p.key("queue")).Result() })
	go func() {
		for message := range client.Subscribe(ctx, "news").Channel() {
			p.say(subscriber, message.Payload)
		}
	}()
	return nil
}

func (p goProgram) rueidis(ctx context.Context, sentinels []string) error {
	c, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: sentinels, Sentinel: rueidis.SentinelOption{MasterSet: "default"},
	})
	if err != nil {
		return err
	}
	go p.repeat(writer, func(n int) error { return c.Do(ctx, c.B().Incr().Key(p.key(n)).Build()).Error() })
	go p.consume(func() ([]string, error) {
		return c.Do(ctx, c.B().Blpop().Key(p.key("queue")).Timeout(0).Build()).AsStrSlice()
	})
	go p.repeat(subscriber, func(int) error {
		return c.Receive(ctx, c.B().Subscribe().Channel("news").Build(), func(m rueidis.PubSubMessage) {
			p.say(subscriber, m.Message)
		})
	})
	return nil
}

func (p goProgram) asynq(_ context.Context, sentinels []string) error {
	o := asynq.RedisFailoverClientOpt{MasterName: "default", SentinelAddrs: sentinels}
	client := asynq.NewClient(o)
	go p.repeat(writer, func(n int) error {
		_, err := client.Enqueue(asynq.NewTask("report", []byte(strconv.Itoa(n))))
		return err
	})
	return asynq.NewServer(o, asynq.Config{}).Start(asynq.HandlerFunc(func(_ context.Context, job *asynq.Task) error {
		p.say(consumer, string(job.Payload()))
		return nil
	}))
}
