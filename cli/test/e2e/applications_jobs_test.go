package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// jobEvery is the shortest time between two jobs of a queue.
	jobEvery = 20 * time.Millisecond
	// jobsAhead bounds the lead of a producer, so that a slow worker catches up quickly.
	jobsAhead = 3
)

// jobQueue runs an application's producer and worker, and keeps count of their jobs outside of the cluster.
// testdata/applications/README.md says how it talks to them. Jobs have numbers from 1 on.
type jobQueue struct {
	application
	t       *testing.T
	addr    string
	reports *os.File // a named pipe, to which jobs write their numbers
	log     *os.File // the output of the worker, and the producer's errors

	stopProducer, stopWorker func() // they return when their process has ended

	mu struct {
		sync.Mutex
		sent, latest int          // the highest numbers given to the producer, and reported by a job
		demanded     int          // the jobs up to this one are enqueued even if the worker lags
		refused      map[int]bool // the jobs whose enqueue has failed
		runs         map[int]int
		exits        int // of the worker
	}
}

func startJobQueue(t *testing.T, a application, addr string) *jobQueue {
	q, dir := &jobQueue{application: a, t: t, addr: addr}, t.TempDir()
	q.mu.refused, q.mu.runs = map[int]bool{}, map[int]int{}
	must(t, "mkfifo", syscall.Mkfifo(filepath.Join(dir, "reports"), 0o600))
	var err error
	q.reports, err = os.OpenFile(filepath.Join(dir, "reports"), os.O_RDWR, 0) // as a writer too, so it never ends
	must(t, "the pipe", err)
	q.log, err = os.Create(filepath.Join(dir, "log"))
	must(t, "the log", err)
	t.Cleanup(func() { _, _ = q.reports.Close(), q.log.Close() })
	showLogs(t, func() string {
		text, _ := os.ReadFile(q.log.Name()) // without it, the failure still has its message
		return fmt.Sprintf("%s:\n%s", a.program, text[max(0, len(text)-4096):])
	})
	q.stopWorker, q.stopProducer = q.start(q.work), q.start(q.produce)
	return q
}

// start runs a function until the test ends or stop is called.
func (q *jobQueue) start(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(q.t.Context())
	var group sync.WaitGroup
	group.Go(func() { run(ctx) })
	stop = func() { cancel(); group.Wait() }
	q.t.Cleanup(stop)
	return stop
}

func (q *jobQueue) process(ctx context.Context, role string) *exec.Cmd {
	cmd := q.command(ctx, q.addr, "REPORTS="+q.reports.Name())
	cmd.Args, cmd.Stderr = append(cmd.Args, role), q.log
	return cmd
}

// work runs the worker, and counts its reports. If the worker exits, it starts another, so that the test shows the
// effects of all faults.
func (q *jobQueue) work(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(q.countReports)
	for ctx.Err() == nil {
		cmd := q.process(ctx, "work")
		cmd.Stdout = q.log
		if err := cmd.Start(); err != nil {
			q.t.Errorf("%s: %v", q.program, err)
			break
		}
		err := cmd.Wait()
		if ctx.Err() == nil {
			_ = cmd.Cancel() // for the processes that it may have left
			q.t.Errorf("%s: the worker has exited: %v", q.program, err)
			q.mu.Lock()
			q.mu.exits++
			q.mu.Unlock()
		}
	}
	if _, err := q.reports.WriteString("\n"); err != nil {
		q.t.Error(err)
	}
	group.Wait()
}

// countReports reads the pipe up to an empty line.
func (q *jobQueue) countReports() {
	for lines := bufio.NewScanner(q.reports); lines.Scan() && lines.Text() != ""; {
		number, err := strconv.Atoi(lines.Text())
		if err != nil {
			q.t.Errorf("%s: the worker reports %s", q.program, lines.Text())
			continue
		}
		q.mu.Lock()
		q.mu.runs[number]++
		q.mu.latest = max(q.mu.latest, number)
		q.mu.Unlock()
	}
}

// produce runs the producer. After ctx has ended, it still waits for the last enqueue.
func (q *jobQueue) produce(ctx context.Context) {
	cmd := q.process(boundedForPrograms(q.t), "produce")
	numbers, _ := cmd.StdinPipe() // these fail only without file descriptors, and then Start does too
	results, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		q.t.Errorf("%s: %v", q.program, err)
		return
	}
	q.enqueue(ctx, numbers, bufio.NewScanner(results))
	_ = numbers.Close() // it has failed if the producer has ended, which Wait reports
	if err := cmd.Wait(); (err != nil || ctx.Err() == nil) && q.t.Context().Err() == nil {
		q.t.Errorf("%s: the producer has exited: %v", q.program, err)
	}
}

func (q *jobQueue) enqueue(ctx context.Context, numbers io.Writer, results *bufio.Scanner) {
	for wait.For(ctx, jobEvery) == nil {
		q.mu.Lock()
		number, due := q.mu.sent+1, q.mu.sent < max(q.mu.latest+jobsAhead+len(q.mu.refused), q.mu.demanded)
		if due {
			q.mu.sent = number
		}
		q.mu.Unlock()
		if !due {
			continue
		}
		if _, err := fmt.Fprintln(numbers, number); err != nil || !results.Scan() {
			return
		}
		if results.Text() != "ok" {
			q.t.Errorf("%s: the enqueue of job %d fails: %s", q.program, number, results.Text())
			q.mu.Lock()
			q.mu.refused[number] = true
			q.mu.Unlock()
		}
	}
}

// demand has the producer enqueue another job at once, and returns its number.
func (q *jobQueue) demand() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.demanded = q.mu.sent + 1
	return q.mu.demanded
}

// latest returns the highest number of a job that has run.
func (q *jobQueue) latest() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.latest
}

// tally returns the jobs that were enqueued but haven't run, and those that have run several times.
func (q *jobQueue) tally() (missing, repeated []int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for number := 1; number <= q.mu.sent; number++ {
		if runs := q.mu.runs[number]; runs > 1 {
			repeated = append(repeated, number)
		} else if runs == 0 && !q.mu.refused[number] {
			missing = append(missing, number)
		}
	}
	return missing, repeated
}

// check follows stopProducer. It lets the worker finish, and wants each job to have run once.
func (q *jobQueue) check() {
	_ = wait.Until(bounded(q.t), func(context.Context) error { // the last tally reports a timeout
		if missing, _ := q.tally(); len(missing) > 0 {
			return fmt.Errorf("jobs %v haven't run", missing)
		}
		return nil
	})
	q.stopWorker()
	missing, repeated := q.tally()
	if len(missing)+len(repeated) > 0 {
		q.t.Errorf("%s: jobs %v are lost, and %v ran more than once", q.program, missing, repeated)
	}
	q.t.Logf("%s: %d jobs, %d not enqueued, %d lost, %d repeated; the worker exited %d times",
		q.program, q.mu.sent, len(q.mu.refused), len(missing), len(repeated), q.mu.exits)
}
