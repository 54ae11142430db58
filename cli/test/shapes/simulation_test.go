package shapes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// shapes say whether cluster i of n sends to cluster j.
var shapes = []struct {
	name  string
	sends func(r *rand.Rand, n, i, j int) bool
}{
	{"chain", func(_ *rand.Rand, _, i, j int) bool { return j == i+1 }},
	{"line", func(_ *rand.Rand, _, i, j int) bool { return j == i+1 || i == j+1 }},
	{"two-way-ring", func(_ *rand.Rand, n, i, j int) bool { return j == (i+1)%n || i == (j+1)%n }},
	{"star", func(_ *rand.Rand, _, i, j int) bool { return i == 0 || j == 0 }},
	{"mesh", func(*rand.Rand, int, int, int) bool { return true }},
	{"random", func(r *rand.Rand, _, _, _ int) bool { return r.IntN(5) < 2 }},
	{"ring", func(_ *rand.Rand, n, i, j int) bool { return j == (i+1)%n }},
}

// TestSimulation runs stories with consecutive seeds, which go through the shapes in turn. A story
// takes a few seconds. To repeat one, give its number as ZANKV_SEED, and select it with -run.
func TestSimulation(t *testing.T) {
	first := testkit.Seed(t)
	for round := range uint64(testkit.Rounds(t, 2)) {
		seed := first + round
		shape := shapes[seed%uint64(len(shapes))]
		t.Run(fmt.Sprintf("%s-%d", shape.name, seed), func(t *testing.T) {
			t.Parallel()
			inWorld(t, func(w *world) {
				s := &story{world: w, r: rand.New(rand.NewPCG(seed, 1))}
				s.play(shape.sends)
			})
		})
	}
}

// story is a world in which a seed decides what happens.
type story struct {
	*world
	r *rand.Rand
}

func (s *story) play(sends func(r *rand.Rand, n, i, j int) bool) {
	n, policy := 3+s.r.IntN(3), pick(s.r, []string{meta.ConflictDefault, meta.ConflictElement})
	apart := pick(s.r, []int64{1, 1000, 40_000}) // ms; max_clock_offset is a minute
	for range n {
		s.add(setup{
			partitions: pick(s.r, []int{1, 1, 2, 3}), hash: pick(s.r, []string{meta.HashCRC16, meta.HashMurmur3}),
			policy: policy, clock: time.Duration(s.r.Int64N(apart)-apart/2) * time.Millisecond,
		})
	}
	var pairs [][2]*cluster
	for i, from := range s.clusters {
		for j, to := range s.clusters {
			if i != j && sends(s.r, n, i, j) {
				pairs = append(pairs, [2]*cluster{from, to})
			}
		}
	}
	if n == 3 { // a snapshot has this list in two rows
		item := strings.Repeat("x", 100_000)
		s.write(s.clusters[0], "rpush", "journal", item, item, item, item)
	}
	s.load(s.r.IntN(80), 5*time.Second)
	late := s.takeOut(&pairs, pick(s.r, append([]*cluster{nil, nil, nil}, s.clusters[s.r.IntN(n)])))
	s.connect(pairs)
	faults := []func(){s.restart, s.restart, s.cut, s.cut, s.resync, s.leaveAndReturn}
	for range 2 {
		pick(s.r, faults)()
	}
	s.connect(late)
	pick(s.r, faults)()
	if s.r.IntN(2) == 0 {
		s.lose()
	}
	s.load(20, 5*time.Second)
	for _, c := range s.survivors() { // it shows that the earlier writes have come
		s.write(c, "incr", "total")
	}
	s.check(longestLife + time.Duration(apart)*time.Millisecond) // so nothing ends while it is compared
}

// takeOut moves the pairs with a cluster out of a list.
func (s *story) takeOut(pairs *[][2]*cluster, c *cluster) (taken [][2]*cluster) {
	*pairs = slices.DeleteFunc(*pairs, func(p [2]*cluster) bool {
		if p[0] == c || p[1] == c {
			taken = append(taken, p)
		}
		return p[0] == c || p[1] == c
	})
	return taken
}

// connect adds links in any order and under load: all at once, or one after the other.
func (s *story) connect(pairs [][2]*cluster) {
	pause := pick(s.r, []time.Duration{0, 300 * time.Millisecond, 5 * time.Second})
	for _, i := range s.r.Perm(len(pairs)) {
		s.link(pairs[i][0], pairs[i][1], pick(s.r, []time.Duration{0, 10, 100})*time.Millisecond)
		s.load(4, pause)
	}
	s.load(40, 4*time.Second)
}

// some returns each link with a chance of one in three, and at least one if there is one.
func (s *story) some() (links []*link) {
	for n, i := range s.r.Perm(len(s.links)) {
		if n == 0 || s.r.IntN(3) == 0 {
			links = append(links, s.links[i])
		}
	}
	return links
}

// restart ends some syncers, in order or as a crash does, and starts them again.
func (s *story) restart() {
	links := s.some()
	for _, l := range links {
		crash := s.r.IntN(2) == 0
		s.tell("%s stops; crash: %t", l, crash)
		if l.host.Isolate(crash); crash {
			l.host.Reset()
		}
		l.stop()
		l.host.Isolate(false)
		s.load(3, 100*time.Millisecond)
	}
	s.load(20, pick(s.r, []time.Duration{time.Second, 45 * time.Second}))
	for _, l := range links {
		s.start(l)
		s.load(3, 100*time.Millisecond)
	}
	s.load(20, 3*time.Second)
}

// cut separates some syncers from their targets for minutes.
func (s *story) cut() {
	links := s.some()
	s.sever(links, true)
	s.load(60, time.Duration(60+s.r.IntN(120))*time.Second)
	s.sever(links, false)
	s.load(30, 20*time.Second)
}

func (s *story) sever(links []*link, cut bool) {
	s.tell("%v cut: %t", links, cut)
	for _, l := range links {
		s.network.Cut(l.host, l.to.host, cut)
	}
}

// resync makes a link start again with a full sync, into a target that has older data.
func (s *story) resync() {
	if len(s.links) == 0 {
		return
	}
	l := pick(s.r, s.links)
	s.rejoin(l.from, func(x *link) bool { return x == l || x.from == l.to && x.to == l.from })
}

// leaveAndReturn takes a cluster out of the shape for a while. It goes on writing.
func (s *story) leaveAndReturn() {
	c := pick(s.r, s.clusters)
	s.rejoin(c, func(l *link) bool { return l.from == c || l.to == c })
}

// rejoin removes some of a cluster's links, has both ends forget each other, and adds them again.
func (s *story) rejoin(c *cluster, leaves func(*link) bool) {
	var pairs [][2]*cluster
	for _, l := range slices.Clone(s.links) {
		if leaves(l) {
			pairs = append(pairs, [2]*cluster{l.from, l.to})
			s.unlink(l)
		}
	}
	for _, other := range s.clusters {
		if other != c && slices.ContainsFunc(pairs, func(p [2]*cluster) bool { return slices.Contains(p[:], other) }) {
			s.forget(c, other)
			s.forget(other, c)
		}
	}
	s.load(50, pick(s.r, []time.Duration{2 * time.Second, time.Minute}))
	s.connect(pairs)
}

// lose ends a cluster for good, after only some of its targets got its last writes. The operator
// has the others forget it, and may close the hole in the shape.
func (s *story) lose() {
	c := pick(s.r, s.clusters)
	var in, out, behind []*link
	for _, l := range s.links {
		switch {
		case l.to == c:
			in = append(in, l)
		case l.from == c:
			if out = append(out, l); s.r.IntN(2) == 0 {
				behind = append(behind, l)
			}
		}
	}
	s.sever(behind, true)
	s.load(40, 10*time.Second)
	s.tell("%s is lost", c)
	c.host.Isolate(true)
	c.stop()
	for _, l := range slices.Concat(in, out) {
		l.host.Isolate(true)
		s.unlink(l)
	}
	s.load(20, pick(s.r, []time.Duration{time.Second, time.Minute}))
	for _, other := range s.survivors() {
		s.forget(other, c)
		s.load(3, time.Second)
	}
	if s.r.IntN(2) == 0 {
		return
	}
	for _, i := range in {
		for _, o := range out {
			if !s.reaches(i.from, o.to) {
				s.link(i.from, o.to, 0)
			}
		}
	}
}
