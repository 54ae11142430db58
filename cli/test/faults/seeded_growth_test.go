package faults

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// stormPartitions bounds the partitions that a run grows to.
const stormPartitions = 8

// stormGrowth is the latest order to grow.
type stormGrowth struct {
	to int
	// open says that it may still be carried out. Harm is counted by partition, so there is none meanwhile.
	open bool
}

func (s *storm) partitions() int {
	if s.growth.open {
		return s.growth.to / 2
	}
	return cmp.Or(s.growth.to, s.opts.Partitions)
}

// grownOrNot reports whether the groups are those that the run knows.
func (s *storm) grownOrNot(groups []Group) bool {
	s.growth.open = s.growth.open && (len(groups) != s.growth.to || s.Settled() != nil)
	return !s.growth.open && len(groups) == s.partitions()
}

// grow doubles the partitions, and lets another fault begin at about the moment of the change.
func (s *storm) grow(r *rand.Rand) string {
	s.mayHarm() // forgets what is over
	to := 2 * s.partitions()
	if to > stormPartitions || len(s.harmed) > 0 {
		return ""
	}
	if _, refused := s.Driver.Call(http.MethodPost, growPath(to), nil).(*Refusal); refused && !s.ordered() {
		return fmt.Sprintf("grow to %d partitions (refused)", to)
	}
	s.growth = stormGrowth{to: to, open: true}
	s.note(fmt.Sprintf("grow to %d partitions", to))
	for deadline := time.Now().Add(2 * time.Second); time.Now().Before(deadline) && !order(s.Cluster).Sealing; {
		s.pass(time.Millisecond)
	}
	s.pass(time.Duration(r.IntN(30)) * time.Millisecond)
	return stormPick(r, []func(*rand.Rand) string{
		s.kill, s.stop, s.killAll, s.isolate, s.killDriver, s.etcdOutage, s.restoreEtcd, s.hang,
	})(r)
}

func (s *storm) ordered() bool { return order(s.Cluster).Partitions != 0 }

// abortBlockedGrowth does the operator's part if a growth waits for a changefeed that the run has paused.
func (s *storm) abortBlockedGrowth() {
	var health string
	if s.ordered() && s.Driver.Call(http.MethodGet, "/cluster/health", &health) == nil &&
		strings.Contains(health, "it is paused, and would lose its position") {
		s.note(s.ask("abort the growth", http.MethodDelete, growPath(0)))
	}
}
