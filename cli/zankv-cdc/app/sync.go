package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	_ "net/http/pprof" // registers handlers in the default mux; only --pprof serves it
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/systemd"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/replay/syncer"
	"github.com/zankv/zankv/replay/viakafka"
)

const syncDescription = `Replicates every change of the source cluster's namespaces to the target cluster, exactly
once, until it is stopped. The first time, and whenever the source's log no longer has the next change, it copies
the whole state (a full sync). Changes that the target itself made aren't sent back to it. So two processes, one for
each direction, keep two clusters in sync while clients write to both.

For each namespace, the source gets a changefeed, sync-NAMESPACE-to-CLUSTER. It stays when the process ends, and
holds back the truncation of the source's write-ahead log (WAL), within the nodes' limits. Watch, pause and resume
it with zankv-cdc changefeed, and check it with doctor. Processes with the same source and target share the work.
Run two: if one ends, the others take over its part within seconds.

A namespace includes its databases, even those first used later. Each gets a changefeed, such as
sync-default_db1-to-dc-b, and is created in the target.

If the clusters have no route to each other, the changes can go through Kafka. Give kafka://BROKER/TOPIC as --target
of a process near the source (the producer), and as --source of a process near each target (the consumers). The URI
takes the options of a Kafka changefeed, such as tls and sasl. The producer creates the topics TOPIC, TOPIC.acks,
TOPIC.log.NAMESPACE and TOPIC.state.NAMESPACE. Its changefeeds are sync-NAMESPACE-via-TOPIC in the source; a
consumer's are sync-NAMESPACE-from-CLUSTER in its target.

` + program.LoginsHelp + `

Options on the command line take precedence over --config, a JSON file with the options' names as keys. "source",
"target" and "namespace" may be lists:
   {"source": ["10.0.0.1:12382"], "target": ["10.1.0.1:12382"], "namespace": ["default"],
   "bandwidth": "50MiB", "http": ":12390"}

--http serves /logsync/stats (each partition's lag, ETA and full sync), /syncer/runnings, /stats, /metrics
(Prometheus) and /ping.

Examples:
   All namespaces that both clusters have:
      zankv-cdc sync --source 10.0.0.1:12382,10.0.0.2:12382 --target 10.1.0.1:12382,10.1.0.2:12382
   One namespace, over a slow link:
      zankv-cdc sync --source 10.0.0.1:12382 --target 10.1.0.1:12382 --namespace default --bandwidth 20MiB --http \
        :12390
   Through Kafka:
      zankv-cdc sync --source 10.0.0.1:12382 --target kafka://10.2.0.1:9092/dc-a
      zankv-cdc sync --source kafka://10.2.0.1:9092/dc-a --target 10.1.0.1:12382
   Show the state, and pause:
      zankv-cdc changefeed list --nodes 10.0.0.1:12382
      zankv-cdc changefeed pause --nodes 10.0.0.1:12382 -c sync-default-to-dc-b`

// heapLimit returns the size at which the garbage collector runs more often. Small changes fill
// half of the budget, and without a limit their garbage would fill the other half and more.
func heapLimit(budget int64) int64 {
	const program = 40 << 20 // about the size of the code, and of the heap without changes
	return max(budget-program, budget/2+program)
}

// reachWithin is the time within which both clusters must answer at the start.
const reachWithin = 30 * time.Second

func syncCommand() *cli.Command {
	return &cli.Command{
		Name:        "sync",
		Usage:       "replicate every change of a cluster to another one, exactly once",
		UsageText:   "zankv-cdc sync --source HOST:GRPC[,…] --target HOST:GRPC[,…] [--namespace NAME[,…] | all] [options]",
		Description: syncDescription,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "source",
				Usage: "`HOST:GRPC[,…]` of one or more nodes of the source, or kafka://BROKER/TOPIC. The other nodes " +
					"are discovered. A node's gRPC port is 12382 by default"},
			&cli.StringFlag{Name: "target", Usage: "`HOST:GRPC[,…]` of one or more nodes of the target; or kafka://BROKER/TOPIC"},
			&cli.StringFlag{Name: "namespace", DefaultText: "all",
				Usage: "`NAMES` of the namespaces to replicate with their databases, separated by commas; all: every " +
					"namespace that both clusters have, including later ones"},
			&cli.StringFlag{Name: "name", DefaultText: "syncer@HOST:PID", Usage: "`NAME` of this process, shown as its partitions' owner; give each process its own"},
			&cli.StringFlag{Name: "bandwidth", DefaultText: "0",
				Usage: "bandwidth limit of this process for each namespace, in `BYTES` per second, such as 20MiB; 0: " +
					"no limit"},
			&cli.StringFlag{Name: "compression", DefaultText: "zstd; snappy for a producer, none for a consumer",
				Usage: "`KIND` of compression between the clusters: zstd or none"},
			&cli.StringFlag{Name: "memory", DefaultText: "256MiB",
				Usage: "memory limit for changes in transit, in `BYTES`"},
			&cli.StringFlag{Name: "proxy", Usage: "reach both clusters through the HTTP proxy at `http://HOST:PORT`; HTTPS_PROXY and NO_PROXY are then ignored"},
			&cli.StringFlag{Name: "http", Usage: "serve statistics and metrics at `HOST:PORT`"},
			&cli.StringFlag{Name: "http-tls", DefaultText: "require with --tls-cert",
				Usage: "`MODE` of the port in --http: require TLS, or accept clear text, too"},
			&cli.StringFlag{Name: "pprof", Usage: "serve Go's pprof profiles at `HOST:PORT`"},
			&cli.BoolFlag{Name: "settings",
				Usage: "also replicate users, the password, settings that clients notice, and scripts; give it to " +
					"every process of the link"},
			&cli.BoolFlag{Name: "redefine", Usage: "change existing changefeeds that differ from these options: target, bandwidth, compression"},
			&cli.StringFlag{Name: "config", Usage: "read options from a JSON `FILE`"},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "don't show progress on the terminal"},
			&cli.BoolFlag{Name: "json", Usage: "log in JSON, and print an error as JSON on standard error"},
		},
		Action: runSync,
	}
}

func runSync(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	set, err := syncSettings(c)
	if err != nil {
		return err
	}
	options, err := set.options(c)
	if err != nil {
		return err
	}
	figures, err := listen(c, "http", set.HTTP)
	if err != nil {
		return err
	}
	defer figures.close()
	if err := set.secure(c, figures); err != nil {
		return err
	}
	profiles, err := listen(c, "pprof", set.Pprof)
	if err != nil {
		return err
	}
	defer profiles.close()
	if err := set.checkTLS(c); err != nil {
		return err
	}
	live := term.Is(c.App.ErrWriter) && !c.Bool("quiet") && !c.Bool("json")
	screen := &screen{w: systemd.Journal(c.App.ErrWriter, systemd.Info), live: live}
	options.Logger, options.Version = syncLogger(c, screen), program.Version()
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapLimit(cmp.Or(options.MemoryBytes, worker.DefaultBudget)))
	}
	profiles.serve(options.Logger, http.DefaultServeMux)
	program.IgnoreHangup(c.Context)
	systemd.Started()
	return carry(c, options, figures, screen)
}

// carry replicates until c's context ends.
func carry(c *cli.Context, options *syncer.Options, figures *web, screen *screen) (err error) {
	within := reachWithin
	if viakafka.Is(options.Source[0]) || viakafka.Is(options.Target[0]) {
		within *= 2 // a producer creates topics, and a consumer waits for them for half of the time
	}
	reach, done := context.WithTimeout(c.Context, within)
	s, err := syncer.Open(reach, *options)
	done()
	if err != nil {
		return syncFailure(c, err)
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	figures.serve(options.Logger, s.Handler())
	if screen.live {
		defer screen.watch(s)()
	}
	return s.Run(c.Context)
}

func syncLogger(c *cli.Context, w io.Writer) *slog.Logger {
	o := &slog.HandlerOptions{Level: slog.LevelInfo}
	if c.Bool("json") {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}

// web is a port that serves HTTP. A nil web serves nothing.
type web struct {
	flag     string
	listener net.Listener
	server   *http.Server
	served   chan struct{}
	onlyTLS  bool
}

// listen opens the address in an option. It returns nil if the address is empty.
func listen(c *cli.Context, flag, address string) (*web, error) {
	if address == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, misused(c, flag, err)
	}
	return &web{flag: flag, listener: l}, nil
}

func (w *web) serve(log *slog.Logger, h http.Handler) {
	if w == nil {
		return
	}
	if w.onlyTLS {
		h = refuseClearText(h)
	}
	w.server, w.served = &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}, make(chan struct{})
	log.Info("syncer serves HTTP", "option", w.flag, "addr", w.listener.Addr().String())
	go func() {
		defer close(w.served)
		if err := w.server.Serve(w.listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("HTTP is no longer served", "option", w.flag, "err", err)
		}
	}()
}

func (w *web) close() {
	switch {
	case w == nil:
	case w.server == nil:
		_ = w.listener.Close()
	default:
		_ = w.server.Close()
		<-w.served
	}
}

// syncFailure adds the failure code to an error at the start. It returns nil if the process was
// stopped before it had started.
func syncFailure(c *cli.Context, err error) error {
	if c.Context.Err() != nil {
		return nil
	}
	var known *syncer.Error
	if !errors.As(err, &known) {
		return err
	}
	code := map[syncer.Kind]failure.Code{
		syncer.Unknown: failure.NotFound, syncer.Differs: failure.Conflict, syncer.SameCluster: failure.Invalid, syncer.Unreachable: failure.Unavailable,
	}[known.Kind]
	return failure.New(code, known.Action, "%s: %w", c.Command.Name, err)
}

// screen is standard error on a terminal. It shows the log, and below it one line with the
// progress.
type screen struct {
	w    io.Writer
	live bool
	mu   sync.Mutex
	line string
}

// Write prints a line of the log above the progress line.
func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.line == "" {
		return s.w.Write(b)
	}
	_, err := fmt.Fprint(s.w, term.Line, string(b), s.line)
	return len(b), err
}

func (s *screen) show(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.line = line
	fmt.Fprint(s.w, term.Line, line)
}

// watch updates the progress line every second until end is called.
func (s *screen) watch(of *syncer.Syncer) (end func()) {
	stop, over := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(over)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				s.show(syncLine(of.Progress()))
			case <-stop:
				s.show("")
				return
			}
		}
	}()
	return func() {
		close(stop)
		<-over
	}
}
