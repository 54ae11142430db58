package e2e

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/rueidis"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// asynqTasks runs tasks with asynq's server: a result, a scheduled task, a unique one, and one that
// fails at first.
func asynqTasks(t *testing.T, at asynq.RedisConnOpt, disturb func()) {
	ctx := bounded(t)
	done := make(chan string, 10)
	failed := false
	work := func(_ context.Context, task *asynq.Task) error {
		if task.Type() == "second time" && !failed {
			failed = true
			return errors.New("as it should")
		}
		_, err := task.ResultWriter().Write([]byte("done"))
		done <- task.Type()
		return err
	}
	server := asynq.NewServer(at, asynq.Config{
		Concurrency: 1, LogLevel: asynq.FatalLevel, DelayedTaskCheckInterval: 50 * time.Millisecond, TaskCheckInterval: 50 * time.Millisecond,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	client, inspector := asynq.NewClient(at), asynq.NewInspector(at)
	defer func() { must(t, "close", errors.Join(client.Close(), inspector.Close())) }()
	enqueue := func(name string, options ...asynq.Option) *asynq.TaskInfo {
		info, err := client.EnqueueContext(ctx, asynq.NewTask(name, nil), append(options, asynq.Retention(time.Hour))...)
		must(t, name, err)
		return info
	}

	began := time.Now()
	enqueue("later", asynq.ProcessIn(2*time.Second)) // asynq cuts times to seconds
	first := enqueue("unique", asynq.Unique(time.Hour))
	if _, err := client.EnqueueContext(ctx, asynq.NewTask("unique", nil), asynq.Unique(time.Hour)); !errors.Is(err, asynq.ErrDuplicateTask) {
		t.Errorf("the same task again: %v", err)
	}
	disturb()
	enqueue("second time", asynq.MaxRetry(1))
	must(t, "server", server.Start(asynq.HandlerFunc(work)))
	var ran []string
	for len(ran) < 3 {
		select {
		case name := <-done:
			ran = append(ran, name)
			if name == "later" && time.Since(began) < time.Second {
				t.Error("the scheduled task came early")
			}
		case <-ctx.Done():
			t.Fatalf("only %q ran: %v", ran, ctx.Err())
		}
	}
	same(sorted(ran), []string{"later", "second time", "unique"})
	server.Shutdown()
	if info, err := inspector.GetTaskInfo("default", first.ID); err != nil || string(info.Result) != "done" {
		t.Errorf("the first task: %+v, %v", info, err)
	}
	if q, err := inspector.GetQueueInfo("default"); err != nil || q.Size != 3 || q.Completed != 3 || q.Failed != 1 {
		t.Errorf("the queue: %+v, %v", q, err)
	}
}

// rueidisCache uses rueidis with its defaults, which keep values that are read with DoCache in the
// client until the server says that they changed.
func rueidisCache(t *testing.T, addr string, disturb func()) {
	ctx := bounded(t)
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	must(t, "connect", err)
	defer c.Close()
	get := func() string {
		v, err := c.DoCache(ctx, c.B().Get().Key("rueidis").Cache(), time.Hour).ToString()
		must(t, "GET", err)
		return v
	}
	for i := range 20 {
		if i%8 == 7 {
			disturb()
		}
		want := strconv.Itoa(i)
		must(t, "SET", plain(t, addr).Set(ctx, "rueidis", want, 0).Err())
		testkit.Await(t, "the new value", func() error {
			if got := get(); got != want {
				return errors.New("got " + got + ", want " + want)
			}
			return nil
		})
	}
	replies := c.DoMulti(ctx, c.B().Multi().Build(), c.B().Incr().Key("rueidis").Build(), c.B().Exec().Build())
	if n, err := replies[2].ToArray(); err != nil || len(n) != 1 {
		t.Errorf("EXEC: %v, %v", n, err)
	}
}
