package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
)

const farToolsName = "tools-far"

// farToolNames are in the order of their runs. The readers of the log come before the restores prolong it.
var farToolNames = []string{"tail", "kafka", "backup", "restore"}

// farToolsSection measures tools whose data crosses a long line.
func farToolsSection(f *farLine, broker *kafkaBroker) Section {
	s := Section{
		Name: farToolsName, About: "tools with 100 ms of round trip to their cluster, one partition",
		Systems: []System{f, broker},
	}
	for _, size := range valueSizes {
		name := fmt.Sprintf("toolsfar.%d", size)
		s.Measurements = append(s.Measurements, f.measurement(name, size, nearLine, farTools{broker}.play))
		for _, tool := range farToolNames {
			s.Rows = append(s.Rows, Row{
				What: fmt.Sprintf("%d B: %s / no delay, keys/s", size, tool),
				Of:   name + "." + tool + ".far.rps", Over: name + "." + tool + ".near.rps", AtLeast: 0.7,
			}, Row{What: "  the whole run for one key, s", Of: name + "." + tool + ".far.least.s"})
		}
	}
	return s
}

// farTools run at the second site, where the broker is, too.
type farTools struct{ broker *kafkaBroker }

// play runs the tools with one key, and then with a load. The difference leaves out what a run takes anyway.
func (t farTools) play(ctx context.Context, s *farScene) (Samples, error) {
	c, err := s.startCluster(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := s.write(ctx, c, 1); err != nil {
		return nil, err
	}
	least, err := t.runAll(ctx, s, c, "one")
	if err != nil {
		return nil, err
	}
	s.keys *= 2 // the log keeps that much
	if _, err := s.backlog(ctx, c); err != nil {
		return nil, err
	}
	loaded, err := t.runAll(ctx, s, c, "all")
	samples := Samples{}
	for name, took := range loaded {
		samples[name+".rps"], samples[name+".least.s"] = float64(s.keys)/(took-least[name]), least[name]
	}
	return samples, err
}

// runAll runs each tool without a delay and with one, and returns the seconds that each run took.
func (t farTools) runAll(ctx context.Context, s *farScene, c *farServer, pass string) (Samples, error) {
	nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	defer nowhere.Close()
	run := func(path string, args ...string) (time.Duration, error) {
		p := s.process(1, path, append(args, "--nodes", c.grpc)...)
		p.Stdout = nowhere
		took, _, err := p.Measure(ctx)
		return took, err
	}
	seconds, programs := Samples{}, s.o.binaries()
	for _, tool := range farToolNames {
		for _, line := range []string{"near", "far"} {
			if s.line.Set(nearLine); line == "far" {
				s.line.Set(longLine)
			}
			name := s.name + pass + line
			var took time.Duration
			switch dir := filepath.Join(s.dir, name); tool {
			case "tail":
				took, err = run(programs.CDC, "tail", "--partition", "0", "--from", "earliest")
			case "kafka":
				took, err = t.changefeed(ctx, s, c, name)
			case "backup":
				took, err = run(programs.Backup, "--qps", "0", "--data-dir", dir)
			case "restore":
				took, err = run(programs.Restore, "--qps", "0", "--data", dir)
			}
			if err = cmp.Or(err, rested(ctx, c.PID())); err != nil {
				return nil, fmt.Errorf("%s: %w", tool, err)
			}
			seconds[tool+"."+line] = took.Seconds()
		}
	}
	return seconds, nil
}

// changefeed writes the whole log to a topic, and returns how long that took from the changefeed's creation on.
func (t farTools) changefeed(ctx context.Context, s *farScene, c *farServer, topic string) (time.Duration, error) {
	dial := direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
		return c.end.Dial(ctx, "tcp", address)
	})
	service, err := admin.Dial([]string{c.grpc}, dial.Option())
	if err != nil {
		return 0, err
	}
	defer service.Close()
	err = s.changefeed(ctx, c, "create", "--sink-uri", fmt.Sprintf("kafka://%s/%s", t.broker.k.Addr(), topic),
		"--from", "earliest", "--to", time.Now().Format(time.RFC3339Nano))
	for began := time.Now(); err == nil; err = cmp.Or(err, wait.For(ctx, 20*time.Millisecond)) {
		var all []admin.Status
		if all, err = service.List(ctx, ""); len(all) == 1 &&
			standing.State(&all[0], standing.Of(&all[0], time.Now())) == changefeed.Finished {
			took := time.Since(began)
			return took, s.changefeed(ctx, c, "remove", "--no-confirm")
		}
	}
	return 0, err
}
