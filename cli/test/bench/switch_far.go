package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	farSwitchName = "switch-far"
	farRoundTrip  = 100 * time.Millisecond
	// farPauseAtMost is the longest pause (ms) of a writer that the section accepts.
	farPauseAtMost = 700
	// farRest paces each writer, so that the figure shows round trips and not a lack of CPU time.
	farRest = 5 * time.Millisecond
	// farExpiry is so short that keys expire throughout a switch.
	farExpiry = 500 * time.Millisecond
)

// farSites names the site of a program by the cluster beside it: the old primary or the new one.
var farSites = [2]string{"old", "new"}

// farSwitchSection measures the pause of a writer in a planned switch between two distant sites.
func farSwitchSection(o *Options) Section {
	s := Section{Name: farSwitchName, About: "a planned switch under load, with 100 ms of round trip between the sites"}
	for _, partitions := range []int{1, 16} {
		pair := &farPair{o: o, name: fmt.Sprintf("far%d", partitions), partitions: partitions}
		s.Systems = append(s.Systems, pair)
		for toolSite, tool := range farSites {
			name := pair.name + ".tool-" + tool
			s.Measurements = append(s.Measurements, Measurement{
				Name: name, Turn: turnSwitch,
				Run: func(ctx context.Context) (Samples, error) { return pair.thereAndBack(ctx, name, toolSite) },
			})
			for _, syncers := range farSites {
				what := fmt.Sprintf("pause, partitions %d, tool at %s, syncers at %s, ms", partitions, tool, syncers)
				s.Rows = append(s.Rows, Row{
					What: what, Of: name + ".syncers-" + syncers + ".pause.ms", AtMost: farPauseAtMost,
				})
			}
		}
	}
	return s
}

// farPair is a cluster at each end of a line. Between measurements, the first is the primary. Both
// syncers run at its site.
type farPair struct {
	o          *Options
	name       string
	partitions int
	line       *processes.Line
	clusters   [2]*processes.Local
	syncers    [2]*processes.Process
	started    []*processes.Process
}

func (p *farPair) Name() string {
	return fmt.Sprintf("two distant clusters of one node, %d partitions", p.partitions)
}

func (p *farPair) Check() error {
	if err := processes.CheckLine(); err != nil {
		return err
	}
	return built(p.o.Zankv, p.o.ZankvCDC, p.o.binaries().Repair)
}

// Version implements System.
func (p *farPair) Version(ctx context.Context) (string, error) { return version(ctx, p.o.Zankv) }

// Start starts the line, the clusters and the syncers.
func (p *farPair) Start(ctx context.Context) (err error) {
	if p.line, err = processes.NewLine(farRoundTrip); err != nil {
		return err
	}
	for site := range p.clusters {
		if err := p.startCluster(ctx, site); err != nil {
			return err
		}
	}
	if _, err := p.repair(ctx, 1, "close", "--nodes", p.addr(1, processes.GRPCPort)); err != nil {
		return err
	}
	for from := range p.clusters {
		syncer := p.o.newProcess(fmt.Sprintf("%s syncer %d", p.name, from), p.o.ZankvCDC, "sync", "--quiet",
			"--settings", "--source", p.addr(from, processes.GRPCPort), "--target", p.addr(1-from, processes.GRPCPort))
		syncer.Wrapper, p.syncers[from], p.started = p.line.Ends[0].Wrapper, syncer, append(p.started, syncer)
		if err := syncer.Start(); err != nil {
			return err
		}
	}
	return within(ctx, startLimit, func(ctx context.Context) error {
		return wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
			_, err := p.switchOver(ctx, 0, 0, "--dry-run", "--verify", "none")
			return err
		}))
	})
}

func (p *farPair) startCluster(ctx context.Context, site int) error {
	id, end := p.name+"-"+strconv.Itoa(site), p.line.Ends[site]
	dir := filepath.Join(p.o.Dir, id)
	c, err := processes.NewLocal(processes.LocalOptions{
		Zankv: p.o.Zankv, Dir: dir, LogFile: dir + ".log", Nodes: 1, Replicas: 1, Partitions: p.partitions,
		Flags: []string{"--cluster-id", id, "--host", end.Address},
	})
	if err != nil {
		return err
	}
	c.Wrapper, p.clusters[site], p.started = end.Wrapper, c, append(p.started, c.Process)
	return within(ctx, startLimit, c.Start)
}

// Stop implements System.
func (p *farPair) Stop() {
	for _, process := range slices.Backward(p.started) {
		stopProcess(process)
	}
	if p.line != nil {
		p.line.Close()
	}
}

func (p *farPair) addr(site int, kind processes.Port) string {
	return net.JoinHostPort(p.line.Ends[site].Address, strconv.Itoa(p.clusters[site].Port(kind, 0)))
}

// client connects to a cluster from its own site. So a pause contains no round trip of the writer.
func (p *farPair) client(site int) redis.Options {
	return redis.Options{Addr: p.addr(site, processes.NamespacePort), Dialer: p.line.Ends[site].Dial}
}

// repair runs zankv-repair at a site, and returns its output.
func (p *farPair) repair(ctx context.Context, site int, args ...string) (string, error) {
	line := slices.Concat(p.line.Ends[site].Wrapper, []string{p.o.binaries().Repair}, args)
	return processes.Output(ctx, line[0], line[1:]...)
}

// switchOver switches away from the cluster at the site from, with the tool at the given site.
func (p *farPair) switchOver(ctx context.Context, from, site int, more ...string) (string, error) {
	state := filepath.Join(p.o.Dir, p.name+".json")
	defer os.Remove(state) // the next switch is another one
	return p.repair(ctx, site, append([]string{"switchover", "--json", "--state", state,
		"--from", p.addr(from, processes.GRPCPort), "--to", p.addr(1-from, processes.GRPCPort)}, more...)...)
}

// thereAndBack measures two switches. The syncers are at the old primary's site in the first, and at
// the new one's in the second. toolSite is an index of farSites.
func (p *farPair) thereAndBack(ctx context.Context, name string, toolSite int) (Samples, error) {
	samples := Samples{}
	for from, syncers := range farSites {
		writers := switchWriters{from: p.client(from), to: p.client(1 - from), rest: farRest, expiry: farExpiry}
		var output string
		pause, took, err := writers.during(ctx, func() (err error) {
			output, err = p.switchOver(ctx, from, (from+toolSite)%2)
			return err
		})
		if err != nil {
			return nil, err
		}
		prefix := name + ".syncers-" + syncers
		steps, err := stepDurations(output, prefix)
		if err != nil {
			return nil, err
		}
		maps.Copy(samples, steps)
		samples[prefix+".pause.ms"], samples[prefix+".all.s"] = float64(pause.Microseconds())/1000, took.Seconds()
	}
	return samples, nil
}

// stepDurations returns a sample for each step that took time in the output of switchover --json.
// They show where a long pause comes from.
func stepDurations(output, prefix string) (Samples, error) {
	samples := Samples{}
	for text := range strings.Lines(output) {
		var line struct {
			Step   string  `json:"step"`
			TookMS float64 `json:"took_ms"`
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			return nil, fmt.Errorf("output of switchover: %q: %w", text, err)
		}
		if line.TookMS > 0 {
			samples[prefix+"."+line.Step+".ms"] += line.TookMS
		}
	}
	return samples, nil
}
