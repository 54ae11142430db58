package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/test/processes"
)

// watcher reads the changes of one partition as they are made. Marks are keys written before and
// after a load. They show that the watcher is ready, and that it has seen everything.
type watcher interface {
	// saw reports whether the change of a mark has arrived. An error means that it never will.
	saw(mark string) (bool, error)
	// mutations returns the number of mutations that have arrived. It is called after the last mark
	// has.
	mutations() (int, error)
	stop()
}

// markKey is the prefix of the marks' keys, and of no others.
const markKey = "mark:"

// watchWait bounds the time that watchers need to start, and to read the rest.
const watchWait = 2 * time.Minute

// watch starts a watcher for each partition that begins at the current time. The caller must stop
// the returned watchers even if there is an error.
func (f *feedCost) watch(ctx context.Context, how string) (all []watcher, err error) {
	if how == "none" {
		return nil, nil
	}
	now := time.Now()
	for p := range localPartitions {
		var w watcher
		if how == "tail" {
			w, err = newTailWatcher(f.o, f.z.grpc(), p, now)
		} else {
			w, err = newReaderWatcher(ctx, f.z.grpc(), p, now)
		}
		if err != nil {
			return all, err
		}
		all = append(all, w)
	}
	return all, nil
}

// mark writes a mark into each partition, and waits until each watcher has seen its own.
func (f *feedCost) mark(ctx context.Context, watchers []watcher) error {
	if len(watchers) == 0 {
		return nil
	}
	f.marks++
	marks, err := f.z.direct.mark(ctx, f.marks)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, watchWait)
	defer cancel()
	for i, w := range watchers {
		if err := awaitMark(ctx, w, marks[i]); err != nil {
			return fmt.Errorf("partition %d: the change of %s doesn't come: %w", i, marks[i], err)
		}
	}
	return nil
}

// mark writes mark number n into each partition, and returns their keys.
func (r *redisRoute) mark(ctx context.Context, n int) (marks []string, err error) {
	err = r.whileLeadersStay(func() error {
		targets, err := r.targets(ctx)
		if err != nil {
			return err
		}
		marks = marks[:0]
		for _, t := range targets {
			marks = append(marks, strings.Replace(t.name(n), "key:", markKey, 1))
			if err := setOne(ctx, t.port, marks[len(marks)-1]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("write a mark: %w", err)
	}
	return marks, nil
}

func setOne(ctx context.Context, port int, key string) error {
	c := redis.NewClient(&redis.Options{Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), MaxRetries: -1})
	defer func() { _ = c.Close() }()
	return c.Set(ctx, key, value, 0).Err()
}

// awaitMark returns when a watcher has seen a mark, or has failed.
func awaitMark(ctx context.Context, w watcher, mark string) (failed error) {
	err := wait.Until(ctx, func(context.Context) error {
		var ok bool
		if ok, failed = w.saw(mark); ok || failed != nil {
			return nil
		}
		return errors.New("it hasn't come")
	})
	return cmp.Or(failed, err)
}

// sawAll checks that the watchers have seen the n mutations of a load, and the marks before and
// after it.
func sawAll(watchers []watcher, n int) error {
	sum := 0
	n += 2 * len(watchers)
	for _, w := range watchers {
		m, err := w.mutations()
		if err != nil {
			return err
		}
		sum += m
	}
	if len(watchers) > 0 && sum < n {
		return fmt.Errorf("watchers saw %d mutations of %d: the feed skips", sum, n)
	}
	return nil
}

// readerWatcher is the feed's client in this process. It checks all events and throws them away.
type readerWatcher struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
	count  atomic.Int64
	mark   atomic.Pointer[string]
}

func newReaderWatcher(ctx context.Context, nodes []string, partition int, from time.Time) (*readerWatcher, error) {
	ctx, cancel := context.WithCancel(ctx)
	r, err := feed.Open(ctx, feed.Config{
		Nodes: nodes, Namespace: localNamespace, Partition: uint32(partition), From: feed.AtTime(from), Follow: true, GiveUp: watchWait,
	})
	if err != nil {
		cancel()
		return nil, err
	}
	w := &readerWatcher{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		w.err = errors.Join(w.read(r), r.Close())
	}()
	return w, nil
}

func (w *readerWatcher) read(r *feed.Reader) error {
	for {
		item, err := r.Next()
		if err != nil {
			return err
		}
		if item.Event == nil {
			continue
		}
		w.count.Add(int64(len(item.Event.Mutations)))
		for i := range item.Event.Mutations {
			if key := item.Event.Mutations[i].Key; bytes.HasPrefix(key, []byte(markKey)) {
				mark := string(key)
				w.mark.Store(&mark)
			}
		}
	}
}

func (w *readerWatcher) saw(mark string) (bool, error) {
	select {
	case <-w.done:
		return false, w.err
	default:
	}
	last := w.mark.Load()
	return last != nil && *last == mark, nil
}

func (w *readerWatcher) mutations() (int, error) { return int(w.count.Load()), nil }

func (w *readerWatcher) stop() {
	w.cancel()
	<-w.done
}

// tailWatcher is a `zankv-cdc tail --follow` that prints to a file, in memory if possible. A pipe
// would wake this program for every line, which is a cost of the pipe's reader, not of the tail.
type tailWatcher struct {
	p    *processes.Process
	file *os.File
}

func newTailWatcher(o *Options, nodes []string, partition int, from time.Time) (*tailWatcher, error) {
	file, err := memoryFile(o.Dir)
	if err != nil {
		return nil, err
	}
	p := o.newProcess("zankv-cdc tail", o.ZankvCDC, "tail", "--nodes", strings.Join(nodes, ","), "--follow",
		"--namespace", localNamespace, "--partition", strconv.Itoa(partition),
		"--from", from.UTC().Format(time.RFC3339Nano))
	p.Stdout = file
	if err := p.Start(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &tailWatcher{p: p, file: file}, nil
}

// memoryFile creates a file without a name. It is gone when the last process closes it.
func memoryFile(dir string) (*os.File, error) {
	const memory = "/dev/shm"
	f, err := os.CreateTemp(memory, "zankv-bench-")
	if err != nil {
		f, err = os.CreateTemp(dir, "tail-")
	}
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// saw searches the last lines.
func (w *tailWatcher) saw(mark string) (bool, error) {
	if err := w.p.Alive(); err != nil {
		return false, err
	}
	info, err := w.file.Stat()
	if err != nil {
		return false, err
	}
	end := make([]byte, min(info.Size(), 4096))
	if _, err := w.file.ReadAt(end, info.Size()-int64(len(end))); err != nil {
		return false, fmt.Errorf("read the tail's output: %w", err)
	}
	return bytes.Contains(end, []byte(`"`+mark+`"`)), nil
}

// mutations counts the lines.
func (w *tailWatcher) mutations() (n int, err error) {
	b := make([]byte, 1<<20)
	for offset := int64(0); ; {
		m, err := w.file.ReadAt(b, offset)
		n += bytes.Count(b[:m], []byte{'\n'})
		offset += int64(m)
		if errors.Is(err, io.EOF) {
			return n, nil
		}
		if err != nil {
			return n, fmt.Errorf("read the tail's output: %w", err)
		}
	}
}

func (w *tailWatcher) stop() {
	stopProcess(w.p)
	_ = w.file.Close()
}
