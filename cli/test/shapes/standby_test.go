package shapes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// The limits of the clusters in a standbyStory. They are short, so that an outage can outlast them.
const (
	shortTombstoneTTL = 80 * time.Second
	shortClockOffset  = 10 * time.Second
	// longestSession is the longest expiry that ends during such a story.
	longestSession = 70 * time.Second
)

// TestStandbys runs stories in which only a primary takes writes, with consecutive seeds. To repeat one, give its
// number as ZANKV_SEED, and select it with -run.
func TestStandbys(t *testing.T) {
	first := testkit.Seed(t)
	for round := range uint64(testkit.Rounds(t, 4)) {
		t.Run(fmt.Sprint(first+round), func(t *testing.T) {
			t.Parallel()
			inWorld(t, func(w *world) {
				s := &standbyStory{world: w, r: rand.New(rand.NewPCG(first+round, 2)), written: map[string]*key{}}
				s.play()
			})
		})
	}
}

// standbyStory has a primary and one or two closed standbys. The clusters stand in a line, with the primary at any
// place in it. Each standby has a link from the primary's side, and sooner or later a link back.
type standbyStory struct {
	*world
	r       *rand.Rand
	line    []*cluster
	primary *cluster
	opened  time.Time       // when the primary got its role
	written map[string]*key // by whichever cluster was the primary
}

func (s *standbyStory) play() {
	for range 2 + s.r.IntN(2) {
		s.line = append(s.line, s.addClosed())
	}
	s.open(pick(s.r, s.line))
	s.burst()
	s.connect(s.absentLinks(s.r.IntN(2) == 0))
	for range 3 {
		pick(s.r, []func(){s.outage, s.outage, s.switchOver, s.switchOver, s.replace})()
	}
	s.connect(s.absentLinks(true))
	s.burst()
	s.awaitEqual()
	s.checkNoGap(s.primary, s.opened)
	s.syncAgain()
}

func (s *standbyStory) addClosed() *cluster {
	c := s.add(setup{
		partitions: pick(s.r, []int{1, 1, 2}), hash: meta.HashCRC16, policy: meta.ConflictDefault, shortLimits: true,
		clock: pick(s.r, []time.Duration{0, 0, -4 * time.Second, 4 * time.Second}),
	})
	s.setClosed(c, true)
	return c
}

func (s *standbyStory) open(c *cluster) {
	s.tell("%s is the primary", c)
	s.setClosed(c, false)
	s.primary, s.opened = c, time.Now()
	for _, k := range s.written {
		k.writer = c
	}
}

// absentLinks returns the pairs of neighbours without a link. It includes those toward the primary if back is set.
func (s *standbyStory) absentLinks(back bool) (pairs [][2]*cluster) {
	for i := range s.line[1:] {
		near, far := s.line[i], s.line[i+1]
		if i < slices.Index(s.line, s.primary) {
			near, far = far, near
		}
		if s.linkOf(near, far) == nil {
			pairs = append(pairs, [2]*cluster{near, far})
		}
		if back && s.linkOf(far, near) == nil {
			pairs = append(pairs, [2]*cluster{far, near})
		}
	}
	return pairs
}

func (s *standbyStory) linkOf(from, to *cluster) *link {
	if i := slices.IndexFunc(s.links, func(l *link) bool { return l.from == from && l.to == to }); i >= 0 {
		return s.links[i]
	}
	return nil
}

// connect adds links. A link back follows the other direction, as the manual asks, but may be long after it.
func (s *standbyStory) connect(pairs [][2]*cluster) {
	for _, p := range pairs {
		s.link(p[0], p[1], pick(s.r, []time.Duration{0, 100 * time.Millisecond}))
		s.pause(time.Second, 30*time.Second)
	}
}

// pause lets one of some durations pass, with a few writes.
func (s *standbyStory) pause(of ...time.Duration) { s.load(12, pick(s.r, of)) }

// outage stops some links, often beyond tombstone_ttl. They return in any order.
func (s *standbyStory) outage() {
	s.burst()
	pass(time.Second)
	var stopped []*link
	all := s.r.IntN(2) == 0
	for n, i := range s.r.Perm(len(s.links)) {
		if l := s.links[i]; all || n == 0 || s.r.IntN(2) == 0 {
			s.tell("%s stops", l)
			l.stop()
			stopped = append(stopped, l)
		}
	}
	s.burst()
	s.pause(30*time.Second, shortTombstoneTTL+30*time.Second, shortTombstoneTTL+longestSession+20*time.Second)
	for _, l := range stopped {
		s.start(l)
		s.pause(0, 2*time.Second, 20*time.Second)
	}
}

// switchOver opens a neighbour that has all writes. If that has no link to the old primary yet, the link begins late,
// and the old primary's link may be down meanwhile.
func (s *standbyStory) switchOver() {
	s.burst()
	s.awaitEqual()
	old := s.primary
	s.setClosed(old, true)
	s.checkNoGap(old, s.opened)
	pass(shortClockOffset) // the next primary's clock must be past the expiries that clients have seen
	s.open(pick(s.r, slices.DeleteFunc(slices.Clone(s.line), func(c *cluster) bool { return s.linkOf(old, c) == nil })))
	s.burst()
	s.pause(time.Second, 20*time.Second, 20*time.Second)
	from := s.linkOf(old, s.primary)
	if s.r.IntN(3) > 0 {
		s.tell("%s stops", from)
		from.stop()
	}
	s.pause(time.Second, longestLife, longestLife)
	s.connect(s.absentLinks(false))
	s.burst()
	s.start(from)
	s.awaitEqual()
}

// replace retires a standby at an end of the line, and puts one with another id in its place.
func (s *standbyStory) replace() {
	end := pick(s.r, []int{0, len(s.line) - 1})
	if s.line[end] == s.primary {
		end = len(s.line) - 1 - end
	}
	gone := s.line[end]
	s.tell("%s is retired", gone)
	for _, l := range slices.Clone(s.links) {
		if l.from == gone || l.to == gone {
			s.unlink(l)
		}
	}
	gone.stop()
	for _, c := range s.survivors() {
		s.forget(c, gone)
	}
	s.line[end] = s.addClosed()
	s.connect(s.absentLinks(false))
	s.burst()
	s.pause(10*time.Second, longestLife, longestLife+30*time.Second)
	s.connect(s.absentLinks(true))
}

// syncAgain repeats the full syncs between equal clusters, while their keys go on expiring. Nobody has missed a change.
func (s *standbyStory) syncAgain() {
	began, links := time.Now(), slices.Clone(s.links)
	for _, l := range links {
		s.unlink(l)
	}
	for _, l := range links {
		s.forget(l.from, l.to)
	}
	pass(pick(s.r, []time.Duration{0, 15 * time.Second, longestLife}))
	for _, i := range s.r.Perm(len(links)) {
		s.link(links[i].from, links[i].to, 0)
		pass(pick(s.r, []time.Duration{0, 5 * time.Second}))
	}
	pass(30 * time.Second)
	s.awaitEqual()
	for _, c := range s.line {
		s.checkNoGap(c, began)
	}
}
