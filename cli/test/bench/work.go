package bench

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cli/test/processes"
)

// counters returns what a system has used since its start, by the last part of a sample's name.
type counters func() (Samples, error)

// workSection measures what each SET costs the machine. That bounds the rates of the other sections.
func workSection(redis *redisServer, three, one *zankvLocal) Section {
	s := Section{Name: "work", About: "what a SET costs, all nodes together", Systems: []System{redis, three, one}}
	systems := []struct {
		route *redisRoute
		used  counters
		syncs bool
	}{
		{redis.route, func() (Samples, error) { return processCounters(redis.o.Dir, redis.p.PID()) }, false},
		{three.direct, three.counters, true}, {one.direct, one.counters, true},
	}
	for _, l := range []load{{"SET", 50, 1}, {"SET", 50, 16}} {
		for _, system := range systems {
			m, of := system.route.work(l, system.used), system.route.name+", "+what(l)+": "
			s.Measurements = append(s.Measurements, m)
			s.Rows = append(s.Rows,
				Row{What: of + "processor time, µs", Of: m.Name + ".us"},
				Row{What: of + "calls of read and write", Of: m.Name + ".calls"},
				Row{What: of + "bytes to the disk", Of: m.Name + ".bytes"})
			if system.syncs {
				s.Rows = append(s.Rows, Row{What: of + "syncs of the log for 1000", Of: m.Name + ".millisyncs"})
			}
		}
	}
	s.Prepare = fillAll(redis.route, three.direct, one.direct)
	return s
}

// work runs a load, and divides what the counters have grown by the number of requests.
func (r *redisRoute) work(l load, used counters) Measurement {
	name := "work." + r.name + "." + l.String()
	return Measurement{Name: name, Turn: turnWork, Run: func(ctx context.Context) (Samples, error) {
		n, err := r.requests(ctx, l, r.o.Each)
		if err != nil {
			return nil, err
		}
		before, err := used()
		if err != nil {
			return nil, err
		}
		if _, _, err := r.run(ctx, l, n); err != nil {
			return nil, err
		}
		after, err := used()
		each := Samples{}
		for counter, total := range after {
			each[name+"."+counter] = (total - before[counter]) / float64(n)
		}
		return each, err
	}}
}

// processCounters sums up some processes' counters in the kernel. Their files are in dir.
func processCounters(dir string, pids ...int) (Samples, error) {
	seconds, err := processorTime(pids...)
	if err != nil {
		return nil, err
	}
	var calls, bytes float64
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		if err != nil {
			return nil, err
		}
		n, err := numbersAfter(string(text), "syscr:", "syscw:", "write_bytes:")
		if err != nil {
			return nil, fmt.Errorf("input and output of process %d: %w", pid, err)
		}
		calls, bytes = calls+n[0]+n[1], bytes+n[2]
	}
	// The kernel charges a process with each whole unit of the page cache that it changes. That may be 256 KiB,
	// of which one block is written. So this count serves only where there is no better one.
	if written, ok := deviceBytes(dir); ok {
		bytes = written
	}
	return Samples{"us": 1e6 * seconds, "calls": calls, "bytes": bytes}, nil
}

// deviceBytes returns the bytes that were written to a folder's block device, or false if the kernel names none.
func deviceBytes(dir string) (float64, bool) {
	var s unix.Stat_t
	if unix.Stat(dir, &s) != nil {
		return 0, false
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(s.Dev)), unix.Minor(uint64(s.Dev))))
	const sectorsWritten, sectorBytes = 6, 512 // the field's place, and its unit on every device
	fields := strings.Fields(string(text))
	if err != nil || len(fields) <= sectorsWritten {
		return 0, false
	}
	sectors, err := strconv.ParseFloat(fields[sectorsWritten], 64)
	return sectors * sectorBytes, err == nil
}

// counters adds the syncs of all nodes' logs to the counters of the process.
func (z *zankvLocal) counters() (Samples, error) {
	used, err := processCounters(z.o.Dir, z.p.PID())
	for i := 0; i < z.nodes && err == nil; i++ {
		var syncs float64
		syncs, err = metric(z.p.Addr(processes.HTTPPort, i), "zankv_wal_sync_seconds_count")
		used["millisyncs"] += 1000 * syncs
	}
	return used, err
}

// metric returns the value of a node's metric that has no labels.
func metric(address, name string) (float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	text, err := processes.Get(ctx, address, "/metrics")
	if err != nil {
		return 0, err
	}
	n, err := numbersAfter(string(text), name+" ")
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", address, err)
	}
	return n[0], nil
}

// numbersAfter returns, for each name, the number in the line that begins with it.
func numbersAfter(text string, names ...string) ([]float64, error) {
	numbers := make([]float64, len(names))
	for i, name := range names {
		_, rest, _ := strings.Cut("\n"+text, "\n"+name)
		if _, err := fmt.Sscan(rest, &numbers[i]); err != nil {
			return nil, fmt.Errorf("no number after %q: %w", name, err)
		}
	}
	return numbers, nil
}
