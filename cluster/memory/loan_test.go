package memory

import (
	"context"
	"math"
	"sync"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

func TestLoans(t *testing.T) {
	machine := Limit{24 * gib, Machine}
	for name, c := range map[string]struct {
		s          Settings
		system     Limit
		block, row int64 // with the loans
	}{
		"a machine":      {Settings{}, machine, 1536 * mib, 4 * gib},
		"a container":    {Settings{}, Limit{8 * gib, Container}, 512 * mib, gib},
		"1 GiB":          {Settings{}, Limit{gib, Container}, 64 * mib, 64 * mib},
		"a set bound":    {Settings{Bytes: 8 * gib}, machine, 512 * mib, gib},
		"three nodes":    {Settings{Nodes: 3}, machine, 1536 * mib, gib},
		"fixed caches":   {Settings{Fixed: Parts{RowCache: 40 * mib, BlockCache: mib}}, machine, mib, 40 * mib},
		"a huge machine": {Settings{}, Limit{1024 * gib, Machine}, mostLoan + 128*mib, mostLoan + 256*mib},
	} {
		p := plan(t, c.s, c.system)
		block, row := p.BlockCache+p.Loans.BlockCache, p.RowCache+p.Loans.RowCache
		if block != c.block || row != c.row {
			t.Errorf("%s: %d MiB of blocks and %d of rows, want %d and %d",
				name, block/mib, row/mib, c.block/mib, c.row/mib)
		}
	}
}

// model is a machine with caches that take all that they may, and other programs.
type model struct {
	sync.Mutex
	others int64
	caches []*greedy
	lent   int // calls of Lend
}

type greedy struct {
	*model
	loan, used int64
}

const modelBytes = 24 * gib

func (g *greedy) Borrowed() int64 {
	g.Lock()
	defer g.Unlock()
	return g.used
}

func (g *greedy) Lend(bytes int64) {
	g.Lock()
	defer g.Unlock()
	g.loan, g.used = bytes, min(g.used, bytes)
	g.lent++
}

func (m *model) available() float64 {
	m.Lock()
	defer m.Unlock()
	used := m.others
	for _, g := range m.caches {
		used += g.used
	}
	return 1 - float64(used)/modelBytes
}

// run lets a minute pass, in which each cache fills by up to 500 MiB a second, and the other programs move
// towards a size by 2 GiB a second. It returns the lowest available share, and the number of changed loans.
func (m *model) run(others int64) (least float64, lent int) {
	least = 1
	for range 6000 {
		time.Sleep(10 * time.Millisecond)
		m.Lock()
		m.others = min(m.others+20*mib, others)
		for _, g := range m.caches {
			g.used = min(g.used+5*mib, g.loan)
		}
		lent, m.lent = lent+m.lent, 0
		m.Unlock()
		least = min(least, m.available())
	}
	return least, lent
}

// Ten processes that each may borrow a sixth of the machine leave memory for each other, and for a program that
// comes later. They take it again when that has gone.
func TestProcessesShareAMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		m := &model{}
		for range 10 {
			m.caches = append(m.caches, &greedy{model: m})
		}
		for _, g := range m.caches {
			go Lend(ctx, g, 4*gib, m.available)
		}
		for _, others := range []int64{0, 20 * gib, 0} {
			least, _ := m.run(others)
			if now := m.available(); least < 0.08 || now < repayBelow || now > borrowAbove {
				t.Errorf("beside %d GiB: %.2f of the memory is available, and at worst %.2f", others/gib, now, least)
			}
			if _, lent := m.run(others); lent > 0 {
				t.Errorf("beside %d GiB: the loans changed %d times while nothing else did", others/gib, lent)
			}
		}
	})
}

func TestAvailable(t *testing.T) {
	const (
		cgroup, mounts, v = "proc/self/cgroup", "proc/self/mountinfo", "sys/fs/cgroup/"

		two = "30 24 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n"
		one = "35 25 0:31 / /sys/fs/cgroup rw - cgroup cgroup rw,memory\n"
	)
	for name, c := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"no groups": {nil, 0.75},
		"v2, the page cache is available": {map[string]string{cgroup: "0::/\n", mounts: two, v + "memory.max": "1000",
			v + "memory.current": "900", v + "memory.stat": "file 500\ninactive_file 200\nactive_file 100\n"}, 0.4},
		"v2, a parent that others fill": {map[string]string{cgroup: "0::/a/b\n", mounts: two,
			v + "a/b/memory.max": "1000", v + "a/b/memory.current": "100",
			v + "a/memory.max": "2000", v + "a/memory.current": "1800"}, 0.1},
		"v2, the machine has less": {map[string]string{cgroup: "0::/\n", mounts: two, v + "memory.max": "1000",
			v + "memory.current": "1"}, 0.75},
		"v1": {map[string]string{cgroup: "4:memory:/\n", mounts: one, v + "memory.limit_in_bytes": "1000",
			v + "memory.usage_in_bytes": "900", v + "memory.stat": "inactive_file 1\ntotal_inactive_file 400\n"}, 0.5},
		"the use is unknown":         {map[string]string{cgroup: "0::/\n", mounts: two, v + "memory.max": "1000"}, 0},
		"the machine doesn't say it": {map[string]string{"proc/meminfo": "MemTotal: 8 kB\n"}, 0},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:  8000 kB\nMemAvailable:  6000 kB\n")}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := newSystem(root).available(); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
	if got := NewGauge(math.MaxInt64)(); got <= 0 || got >= 1 {
		t.Errorf("this machine: %v", got)
	}
	if got := NewGauge(Resident() / 2)(); got > 0 {
		t.Errorf("a process beyond its bound: %v", got)
	}
}
