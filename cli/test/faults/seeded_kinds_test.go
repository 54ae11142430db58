package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

var stormKinds = []stormKind{
	{begin: (*storm).kill},
	{begin: (*storm).stop},
	{begin: (*storm).killAll},
	{begin: (*storm).isolate},
	{begin: (*storm).breakLines},
	{begin: (*storm).breakLines},
	{begin: (*storm).killDriver},
	{begin: (*storm).drain},
	{begin: (*storm).drain},
	{begin: (*storm).setReplicas},
	{begin: (*storm).etcdOutage},
	{begin: (*storm).restoreEtcd},
	{begin: (*storm).restoreEtcd},
	{begin: (*storm).loseEtcd},
	{begin: (*storm).hang},
	{begin: (*storm).slow},
	{begin: (*storm).jumpClock},
	{begin: (*storm).grow},
	{begin: (*storm).grow},
	{begin: (*storm).move, destroys: true},
	{begin: (*storm).wipe, destroys: true},
	{begin: (*storm).damageLog, destroys: true},
	{begin: (*storm).damageStore, destroys: true},
	{begin: (*storm).alter, destroys: true},
}

// victim returns a random node. In half of the cases it is the leader of a partition, if that has one.
func (s *storm) victim(r *rand.Rand) *Node {
	n, groups := stormPick(r, s.Nodes), s.Groups()
	if partition := r.IntN(2 * len(groups)); partition < len(groups) && groups[partition].Leader != nil {
		return groups[partition].Leader.Node
	}
	return n
}

// down schedules the start of a node that the caller stops. It returns false if the node is down already.
func (s *storm) down(r *rand.Rand, n *Node) bool {
	return s.occupy(r, "process of "+n.Name, "start "+n.Name, func() {
		if n.ClockOffset() != 0 && !s.witnessed(n) {
			s.note("correct the clock of " + n.Name + " before its start")
			n.SetClock(0)
		}
		n.Start()
	})
}

// witnessed reports whether a node that starts can compare its clock with two others. Otherwise nothing
// can tell it that its own is the wrong one.
func (s *storm) witnessed(n *Node) bool {
	others := slices.DeleteFunc(s.Running(), func(other *Node) bool { return other.isolated })
	return !n.isolated && !s.busy[stormLines] && (len(others) == len(s.Nodes)-1 || len(others) >= 2 && !s.busy["etcd"])
}

func (s *storm) kill(r *rand.Rand) string {
	n := s.victim(r)
	if !s.down(r, n) {
		return ""
	}
	n.Kill()
	return "kill " + n.Name
}

func (s *storm) stop(r *rand.Rand) string {
	n := s.victim(r)
	if !s.down(r, n) {
		return ""
	}
	n.Stop()
	return "stop " + n.Name
}

func (s *storm) killAll(r *rand.Rand) string {
	for _, n := range s.Nodes {
		if s.down(r, n) {
			n.Kill()
		}
	}
	return "kill all nodes"
}

func (s *storm) isolate(r *rand.Rand) string {
	n := s.victim(r)
	if !s.occupy(r, "network of "+n.Name, "connect "+n.Name, func() { n.Isolate(false) }) {
		return ""
	}
	n.Isolate(true)
	return "isolate " + n.Name
}

func (s *storm) hang(r *rand.Rand) string {
	n := s.victim(r)
	if !s.occupy(r, "disk of "+n.Name, "thaw "+n.Name, n.Disk.Thaw) {
		return ""
	}
	parts := stormPick(r, []Part{Log, Stores, Whole})
	n.Disk.Hang(parts)
	return fmt.Sprintf("hang the disk of %s, parts %d", n, parts)
}

func (s *storm) slow(r *rand.Rand) string {
	n := s.victim(r)
	if !s.occupy(r, "disk of "+n.Name, "thaw "+n.Name, n.Disk.Thaw) {
		return ""
	}
	delay := stormTime(r, 5*time.Millisecond, 3*time.Second)
	n.Disk.Slow(Whole, delay)
	return fmt.Sprintf("slow the disk of %s by %v", n, delay)
}

// jumpClock makes one clock at a time wrong, so that most are right.
func (s *storm) jumpClock(r *rand.Rand) string {
	n := s.victim(r)
	if !s.occupy(r, "clock", "correct the clock of "+n.Name, func() { n.SetClock(0) }) {
		return ""
	}
	offset := stormPick(r, []time.Duration{-24 * time.Hour, -time.Minute, time.Minute, 24 * time.Hour})
	n.SetClock(offset)
	return fmt.Sprintf("move the clock of %s by %v", n, offset)
}

func (s *storm) killDriver(r *rand.Rand) string {
	if !s.occupy(r, "driver", "start the driver", s.Driver.Start) {
		return ""
	}
	s.Driver.Kill()
	return "kill the driver"
}

func (s *storm) etcdOutage(r *rand.Rand) string {
	if !s.occupy(r, "etcd", "start etcd", func() { s.Etcd.SetDown(false) }) {
		return ""
	}
	s.Etcd.SetDown(true)
	return "stop etcd"
}

func (s *storm) restoreEtcd(r *rand.Rand) string {
	b, bump := stormPick(r, s.backups), r.IntN(2) == 0
	s.Etcd.Restore(b, bump)
	s.restored = true
	return fmt.Sprintf("restore etcd to %.3f, bump: %t", b.taken.Sub(s.journal.began).Seconds(), bump)
}

// loseEtcd empties etcd, and restores the namespace a while later. Other faults end meanwhile.
func (s *storm) loseEtcd(r *rand.Rand) string {
	s.note("etcd comes back empty")
	s.Etcd.Lose()
	s.pass(stormTime(r, 200*time.Millisecond, 60*time.Second))
	s.Within(stormRecovery, "the restoration", func() error {
		s.pass(time.Second)
		return s.Etcd.RestoreNamespace()
	})
	return "the namespace is restored"
}

// ask sends an operator's command once, and describes it with its outcome.
func (s *storm) ask(what, method, path string) string {
	if err := s.Driver.Call(method, path, nil); err != nil {
		return what + " (refused)"
	}
	return what
}

const stormKeep = "&restore=true"

func (s *storm) drain(r *rand.Rand) string {
	n := s.victim(r)
	path := drainPath(n)
	if !s.occupy(r, "drain of "+n.Name, "keep "+n.Name, func() { s.ask("", http.MethodPost, path+stormKeep) }) {
		return ""
	}
	s.drains = append(s.drains, path)
	return s.ask("drain "+n.Name, http.MethodPost, path)
}

// endDrains withdraws all drains again. The driver may have missed that, or a restored etcd has brought
// the order back. Neither is for the cluster to correct.
func (s *storm) endDrains() {
	for _, path := range s.drains {
		s.Await("the end of a drain", func() error {
			err := s.Driver.Call(http.MethodPost, path+stormKeep, nil)
			if r, ok := errors.AsType[*Refusal](err); ok && r.Status == http.StatusNotFound { // the node was wiped
				return nil
			}
			return err
		})
	}
}

func (s *storm) setReplicas(r *rand.Rand) string {
	least := 1
	if slices.ContainsFunc(s.kinds, func(k stormKind) bool { return k.destroys }) {
		least = 3
	}
	replicas := least + r.IntN(len(s.Nodes)-least+1)
	return s.ask(fmt.Sprintf("want %d replicas", replicas), http.MethodPost, replicasPath(replicas))
}
