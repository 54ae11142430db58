package faults

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"
)

// stormPartitions bounds the partitions that a run grows to.
const stormPartitions = 8

// stormGrowth is the latest order to grow.
type stormGrowth struct {
	to int
	// open says that it may still be carried out, so a number may name a former partition or a new one.
	open bool
}

func (s *storm) partitions() int {
	if s.growth.open {
		return s.growth.to / 2
	}
	return cmp.Or(s.growth.to, s.opts.Partitions)
}

// grow doubles the partitions, and lets another fault begin at about the moment of the change.
func (s *storm) grow(r *rand.Rand) string {
	s.mayHarm() // forgets what is over
	to := 2 * s.partitions()
	if to > stormPartitions {
		return ""
	}
	if _, refused := s.Driver.Call(http.MethodPost, growPath(to), nil).(*Refusal); refused && !s.ordered() {
		return fmt.Sprintf("grow to %d partitions (refused)", to)
	}
	s.growth = stormGrowth{to: to, open: true}
	for _, h := range s.harmed {
		h.partition = stormAnyPartition
	}
	for i := range s.altered {
		s.altered[i].partition = stormAnyPartition
	}
	s.note(fmt.Sprintf("grow to %d partitions", to))
	for deadline := time.Now().Add(2 * time.Second); time.Now().Before(deadline) && !order(s.Cluster).Sealing; {
		s.pass(time.Millisecond)
	}
	s.pass(time.Duration(r.IntN(30)) * time.Millisecond)
	faults := []func(*rand.Rand) string{
		s.kill, s.stop, s.killAll, s.isolate, s.killDriver, s.etcdOutage, s.restoreEtcd, s.hang,
	}
	if slices.ContainsFunc(s.kinds, func(k stormKind) bool { return k.destroys }) {
		faults = append(faults, s.wipe, s.damageLog, s.damageStore, s.move)
	}
	return stormPick(r, faults)(r)
}

// affected returns the partition that harm to the replica with some number counts for.
func (g stormGrowth) affected(number int) int {
	if g.open {
		return stormAnyPartition
	}
	return number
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
