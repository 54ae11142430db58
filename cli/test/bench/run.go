package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/bench/volume"
	"github.com/zankv/zankv/cli/test/processes"
)

// Options say what to run and for how long.
type Options struct {
	// Zankv, ZankvCDC, RedisServer and RedisBenchmark are the paths of the binaries. Self is this
	// program, which also runs as the etcd members.
	Zankv, ZankvCDC, RedisServer, RedisBenchmark, Self string
	// Valkey is the directory with valkey-server and valkey-benchmark. If it is empty, the sections that
	// need them run only on request, and fail.
	Valkey string
	// Kvrocks is the path of kvrocks. If it is empty, the same holds as for Valkey.
	Kvrocks string
	// Base is a directory with the programs of another build. If it is set, the bulk sections
	// measure that build, too.
	Base string
	// Paths names the paths that the bulk sections measure. If it is empty, they measure all.
	Paths []string
	// Dir is the parent of the run's directory. It must be on the disk to measure.
	Dir string
	// Only names the sections to run. The disk section and the sections that they need are added.
	// If it is empty, all sections run.
	Only []string
	// Rounds is how often everything is measured.
	Rounds int
	// Each is the duration of one load.
	Each time.Duration
	// Keys is the number of keys written to each system beforehand.
	Keys int
	// Progress gets a line per step.
	Progress io.Writer
}

// Quick shortens a run to a check that everything works. Its figures mean little.
func (o *Options) Quick() {
	o.Rounds, o.Each, o.Keys = 1, 500*time.Millisecond, 50_000
}

// valkey returns the path of valkey-server or valkey-benchmark.
func (o *Options) valkey(program string) string { return filepath.Join(o.Valkey, "valkey-"+program) }

// Run measures and returns the report. It leaves no process and no file behind.
func Run(ctx context.Context, o Options) (rep Report, err error) {
	dir, err := os.MkdirTemp(o.Dir, "zankv-bench-")
	if err != nil {
		return Report{}, err
	}
	defer func() {
		_ = os.RemoveAll(dir)
		if ctx.Err() != nil {
			err = ctx.Err() // errors of processes that were being ended are of no use
		}
	}()
	o.Dir = dir
	if len(o.Only) > 0 {
		o.Only = append(slices.Clone(o.Only), diskName)
	}
	sections, err := choose(allSections(&o), o.Only)
	if err = errors.Join(err, checkPaths(o.Paths)); err != nil {
		return Report{}, err
	}
	leaveOut := func(need string, missing bool, names ...string) {
		if len(o.Only) == 0 && missing {
			o.say("without %s, the run leaves out %s", need, strings.Join(names, " and "))
			sections = slices.DeleteFunc(sections, func(s Section) bool { return slices.Contains(names, s.Name) })
		}
	}
	leaveOut("Valkey", o.Valkey == "", durableName, durableTypesName, farLinkName, growthName, zonesName, headlineName)
	leaveOut("Kvrocks", o.Kvrocks == "",
		largeName, largeMemoryName, sustainedName, coldName, fastName, volumeName, headlineName)
	leaveOut("Valkey or Kvrocks", o.Valkey == "" || o.Kvrocks == "", patternName)
	leaveOut("root, FUSE or loop devices", volume.Check() != nil, volumeName, bulkVolumeName)
	leaveOut("root or /dev/net/tun", processes.CheckLine() != nil,
		farSwitchName, farRepairName, farLinkName, farWaysName, farToolsName, sickName, zonesName, bulkFarName)
	systems := systemsOf(sections)
	for _, s := range systems {
		if err := s.Check(); err != nil {
			return Report{}, fmt.Errorf("%s: %w", s.Name(), err)
		}
	}
	facts, err := machineFacts(ctx, systems)
	if err != nil {
		return Report{}, err
	}
	stop, err := startSystems(ctx, &o, systems)
	defer stop()
	if err != nil {
		return Report{}, err
	}
	if err := prepare(ctx, &o, sections); err != nil {
		return Report{}, errors.Join(err, examine(systems, err))
	}
	taken := Results{}
	for round := range o.Rounds {
		if err := takeRound(ctx, &o, sections, taken, round); err != nil {
			return Report{}, errors.Join(err, examine(systems, err))
		}
	}
	return newReport(facts, sections, taken)
}

// These limits end calls that hang. Even on a busy machine everything takes far less time.
const (
	prepareLimit = 30 * time.Minute
	measureLimit = 10 * time.Minute
)

// within calls do with a time limit.
func within(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return do(ctx)
}

// examine asks the systems for their goroutines if err is a timeout, and says in which files they
// are.
func examine(systems []System, err error) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	var said []error
	for _, s := range systems {
		if e, ok := s.(interface{ examine() (string, error) }); ok {
			path, err := e.examine()
			if err == nil {
				err = fmt.Errorf("%s: its goroutines are in %s", s.Name(), path)
			}
			said = append(said, err)
		}
	}
	return errors.Join(said...)
}

// prepare writes the data, section by section.
func prepare(ctx context.Context, o *Options, sections []Section) error {
	for _, s := range sections {
		if s.Prepare == nil {
			continue
		}
		o.say("prepare %s", s.Name)
		if err := within(ctx, prepareLimit, s.Prepare); err != nil {
			return fmt.Errorf("prepare %s: %w", s.Name, err)
		}
	}
	return nil
}

func (o *Options) say(format string, args ...any) {
	_, _ = fmt.Fprintf(o.Progress, "%s "+format+"\n", append([]any{time.Now().Format(time.TimeOnly)}, args...)...)
}

// systemsOf lists each system once, even if several sections have it.
func systemsOf(sections []Section) (all []System) {
	for _, sec := range sections {
		for _, s := range sec.Systems {
			if !slices.Contains(all, s) {
				all = append(all, s)
			}
		}
	}
	return all
}

// startSystems starts the systems one after the other. stop is never nil.
func startSystems(ctx context.Context, o *Options, systems []System) (stop func(), err error) {
	var started []System
	stop = func() {
		for _, s := range slices.Backward(started) {
			s.Stop()
		}
	}
	for _, s := range systems {
		o.say("start %s", s.Name())
		started = append(started, s)
		if err := s.Start(ctx); err != nil {
			return stop, fmt.Errorf("start %s: %w", s.Name(), err)
		}
	}
	return stop, nil
}

// takeRound runs every measurement once, in the order of their turns, so that compared measurements
// are only seconds apart. Every other round is in reverse order, so that no measurement always
// comes after a heavy neighbour.
func takeRound(ctx context.Context, o *Options, sections []Section, taken Results, round int) error {
	order := inTurn(sections)
	if round%2 == 1 {
		slices.Reverse(order)
	}
	for _, m := range order {
		var samples Samples
		err := within(ctx, measureLimit+20*o.Each+m.Longer, func(ctx context.Context) (err error) {
			samples, err = m.Run(ctx)
			return err
		})
		if err != nil {
			return fmt.Errorf("round %d, %s: %w", round+1, m.Name, err)
		}
		o.say("round %d/%d %-28s %s", round+1, o.Rounds, m.Name, samples.list(m.Name))
		taken.add(samples)
	}
	return nil
}

// inTurn returns the measurements in the order of a round: by turn, and within a turn in the order
// of the sections.
func inTurn(sections []Section) (order []Measurement) {
	for _, s := range sections {
		order = append(order, s.Measurements...)
	}
	slices.SortStableFunc(order, func(a, b Measurement) int { return a.Turn - b.Turn })
	return order
}
