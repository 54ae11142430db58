package released

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/local"
)

const (
	// patchlessRelease is 1.3.0, the last whose plans repair only whole keys.
	patchlessRelease = "179140d0"
	// plainLogRelease is 1.2.0, the last without summaries and side files in its log. Its topics always grow with
	// their namespace.
	plainLogRelease = "3823983c"
	// unrecordedRelease is 1.1.0, the last whose clusters keep no record of a switch.
	unrecordedRelease = "5b666f00"
)

// refused is the exit code of zankv-repair for an action that isn't safe.
const refused = 3

// unverified shortens a switchover whose comparison isn't the subject. The counters still reveal a lost write.
const unverified = "--verify=none"

// TestMixedVersions switches between two clusters while their nodes, their syncers and zankv-repair are partly
// of release 1.1.0. Each scene begins with the roles that the previous one left.
//
//zankv:test release
func TestMixedVersions(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	must(t, processes.SeeSources())
	current, err := processes.Build(false)
	must(t, err)
	old, err := processes.BuildRelease(unrecordedRelease)
	must(t, err)
	var all sync.WaitGroup // the subtests mostly wait, so more of them run at once than t.Parallel would allow
	for name, test := range map[string]func(t *testing.T, old, current processes.Binaries){
		"old clusters":        testOldClusters,
		"old state files":     testOldStateFiles,
		"old and new cluster": testOldAndNewCluster,
		"upgrade":             testUpgrade,
		"old tool":            testOldTool,
	} {
		all.Go(func() { t.Run(name, func(t *testing.T) { test(t, old, current) }) })
	}
	all.Wait()
}

// TestRecentReleases upgrades clusters of the releases that record a switch, and goes back to them.
//
//zankv:test release
func TestRecentReleases(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	must(t, processes.SeeSources())
	current, err := processes.Build(false)
	must(t, err)
	for version, commit := range map[string]string{
		"1.5.0": messagelessRelease, "1.4.0": receiptlessRelease, "1.3.0": patchlessRelease, "1.2.0": plainLogRelease,
	} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			last, err := processes.BuildRelease(commit)
			must(t, err)
			t.Run("upgrade", func(t *testing.T) { testRecentRelease(t, last, current) })
			t.Run("rollback", func(t *testing.T) { testRollback(t, last, current) })
		})
	}
}

// testRecentRelease upgrades one cluster after the other. At each stage, both tools switch.
func testRecentRelease(t *testing.T, last, current processes.Binaries) {
	p := newPair(t, last, last)
	thereAndBack := func(t *testing.T) {
		for _, tool := range []processes.Binaries{last, current} {
			o := newOperator(t, tool)
			wantWarning(t, p.switchOver(t, o), false)
			p.wantStatus(t, o)
		}
	}
	scene(t, "both clusters are old", thereAndBack)
	p.upgrade(t, p.standby, current)
	scene(t, "one cluster is new", thereAndBack)
	scene(t, "continue after a kill", func(t *testing.T) {
		o := newOperator(t, last)
		p.killAfterClosing(t, o)
		p.switchOver(t, o.with(current), unverified)
	})
	scene(t, "failover to the old cluster", func(t *testing.T) { p.failOver(t, current) })
	p.upgrade(t, p.primary, current)
	scene(t, "both clusters are new", thereAndBack)
}

// scene runs a subtest. After a failure the roles are unknown, so it ends the test.
func scene(t *testing.T, name string, play func(t *testing.T)) {
	t.Helper()
	if !t.Run(name, play) {
		t.FailNow()
	}
}

// testOldClusters runs the current tool on two old clusters.
func testOldClusters(t *testing.T, old, current processes.Binaries) {
	p := newPair(t, old, old)
	scene(t, "switchover", func(t *testing.T) {
		o := newOperator(t, current)
		wantWarning(t, p.switchOver(t, o), true)
		p.wantStatus(t, o)
	})
	p.playKills(t, current, current)
	scene(t, "failover", func(t *testing.T) { p.failOver(t, current) })
}

// testOldStateFiles lets the current tool find the state files of an old tool that was killed.
func testOldStateFiles(t *testing.T, old, current processes.Binaries) {
	newPair(t, old, old).playKills(t, old, current)
}

// testOldAndNewCluster runs the current tool on an old cluster, and on one with the current format.
func testOldAndNewCluster(t *testing.T, old, current processes.Binaries) {
	p := newPair(t, old, current)
	for range 2 {
		scene(t, "from "+p.primary.id, func(t *testing.T) {
			o := newOperator(t, current)
			p.killAfterClosing(t, o)
			p.abort(t, o)
			wantWarning(t, p.switchOver(t, o), true)
			p.wantStatus(t, o)
		})
	}
}

// playKills kills one version of the tool during a switch, and runs the next in the same directory.
func (p *pair) playKills(t *testing.T, killed, next processes.Binaries) {
	scene(t, "abort after a kill", func(t *testing.T) {
		o := newOperator(t, killed)
		p.killAfterClosing(t, o)
		p.abort(t, o.with(next))
	})
	scene(t, "continue after a kill", func(t *testing.T) {
		o := newOperator(t, killed)
		p.killAfterClosing(t, o)
		p.switchOver(t, o.with(next), unverified)
	})
	scene(t, "stale file of a switch that another operator finished", func(t *testing.T) {
		o, command := newOperator(t, killed), p.switchover(unverified)
		p.killAfterClosing(t, o)
		p.switchOver(t, newOperator(t, next), unverified)
		p.writing(t, func() {
			if out := o.with(next).run(t, append(command, "--abort")...); out.Code != refused {
				t.Errorf("--abort: exit code %d, want %d\n%s%s", out.Code, refused, out.Stdout, out.Stderr)
			}
		})
		p.wantOpen(t, p.primary)
		p.writing(t, func() { o.with(next).succeed(t, command...) })
		p.wantOpen(t, p.primary)
	})
	scene(t, "stale file of a switch that another operator reversed", func(t *testing.T) {
		o := newOperator(t, killed)
		p.killAfterOpening(t, o)
		p.switchOver(t, newOperator(t, next), unverified)
		p.switchOver(t, o.with(next), unverified)
	})
}

// testUpgrade upgrades one cluster after the other, and then their formats.
func testUpgrade(t *testing.T, old, current processes.Binaries) {
	p := newPair(t, old, old)
	o := newOperator(t, current)
	thereAndBack := func(t *testing.T, warning bool) {
		for range 2 {
			wantWarning(t, p.switchOver(t, o), warning)
			p.wantStatus(t, o)
		}
	}
	scene(t, "one cluster is new", func(t *testing.T) {
		p.upgrade(t, p.standby, current)
		thereAndBack(t, true)
	})
	scene(t, "both clusters are new", func(t *testing.T) {
		p.upgrade(t, p.primary, current)
		thereAndBack(t, true)
	})
	scene(t, "one cluster has the new format", func(t *testing.T) {
		upgradeFormats(t, p.standby, current)
		thereAndBack(t, true)
	})
	scene(t, "both clusters have the new format", func(t *testing.T) {
		upgradeFormats(t, p.primary, current)
		thereAndBack(t, false)
	})
	scene(t, "abort from another directory", func(t *testing.T) {
		p.killAfterClosing(t, o)
		p.abort(t, newOperator(t, current))
	})
}

// testOldTool runs the old tool on two clusters with the current format. The current tool then reads the roles
// that it left.
func testOldTool(t *testing.T, old, current processes.Binaries) {
	p := newPair(t, current, current)
	o := newOperator(t, old)
	takeTurns := func(t *testing.T) {
		p.wantStatus(t, o)
		p.wantStatus(t, o.with(current))
		wantWarning(t, p.switchOver(t, o.with(current), unverified), false)
	}
	scene(t, "switchover", func(t *testing.T) {
		p.switchOver(t, o)
		takeTurns(t)
	})
	scene(t, "abort after a kill", func(t *testing.T) {
		o := newOperator(t, old)
		p.killAfterClosing(t, o)
		p.abort(t, o)
		takeTurns(t)
	})
	scene(t, "failover and close", func(t *testing.T) {
		p.failOver(t, old)
		takeTurns(t)
	})
	t.Run("the current tool finds its files", func(t *testing.T) { p.playKills(t, old, current) })
}

// switchOver switches to the standby while the client writes.
func (p *pair) switchOver(t *testing.T, o operator, flags ...string) (out *processes.Outcome) {
	t.Helper()
	p.writing(t, func() { out = o.succeed(t, p.switchover(flags...)...) })
	p.switched(t)
	return out
}

// abort reopens the primary while the client writes.
func (p *pair) abort(t *testing.T, o operator) {
	t.Helper()
	p.writing(t, func() { o.succeed(t, p.switchover("--abort")...) })
	p.wantOpen(t, p.primary)
}

// killAfterClosing kills a switchover while both clusters are closed.
func (p *pair) killAfterClosing(t *testing.T, o operator) {
	t.Helper()
	p.writing(t, func() { o.holdAt(t, "stop-writes", "done", p.switchover(unverified)...).Kill() })
	p.wantOpen(t, nil)
}

// killAfterOpening kills a switchover that has opened the standby, before it can report that.
func (p *pair) killAfterOpening(t *testing.T, o operator) {
	t.Helper()
	tool := o.holdAt(t, "open", "running", p.switchover(unverified)...)
	for _, c := range p.counters {
		testkit.Eventually(t, "a write in "+p.standby.id, func() bool {
			took, err := c.increment(t.Context(), p.standby)
			must(t, err)
			return took
		})
	}
	tool.Kill()
	p.switched(t)
}

// failOver kills the primary, opens the standby, and brings the old primary back as the runbook says.
func (p *pair) failOver(t *testing.T, tool processes.Binaries) {
	t.Helper()
	o, dead := newOperator(t, tool), p.primary
	p.awaitLinks(t, tool) // a failover may lose the writes in transit
	dead.cluster.Kill()
	dead.syncer.Kill()
	p.writing(t, func() { o.succeed(t, "failover", "--to", p.standby.grpc(), "--from-nodes", dead.grpc()) })
	p.switched(t)
	dead.start(t)
	o.succeed(t, "close", "--nodes", dead.grpc())
	must(t, dead.syncer.Start())
	p.awaitLinks(t, tool)
	p.wantStatus(t, o)
}

// wantStatus checks that status succeeds, and shows only the primary as open.
func (p *pair) wantStatus(t *testing.T, o operator) {
	t.Helper()
	var status struct {
		Clusters []struct{ Cluster, Clients string }
	}
	must(t, json.Unmarshal([]byte(o.succeed(t, p.status()...).Stdout), &status))
	got := map[string]string{}
	for _, c := range status.Clusters {
		got[c.Cluster] = c.Clients
	}
	if want := map[string]string{p.primary.id: "open", p.standby.id: "closed"}; !maps.Equal(got, want) {
		t.Errorf("status: got %v, want %v", got, want)
	}
}

// wantWarning checks whether a switchover warned that a cluster keeps no record of the switch.
func wantWarning(t *testing.T, out *processes.Outcome, want bool) {
	t.Helper()
	warns := func(l line) bool { return l.State == "warning" && strings.Contains(l.Message, "keep no record") }
	if got := slices.ContainsFunc(lines(t, out), warns); got != want {
		t.Errorf("warning about the record: got %t, want %t\n%s", got, want, out.Stdout)
	}
}

// upgradeFormats switches a cluster's formats, and returns when its node has learnt of that.
func upgradeFormats(t *testing.T, s *site, current processes.Binaries) {
	t.Helper()
	_, err := processes.Output(patient(t), current.Driver, "ctl", "upgrade", "formats", "--nodes", s.grpc())
	must(t, err)
	testkit.Eventually(t, "the format in "+s.id, func() bool {
		var sides map[string]struct{ Recorded bool }
		must(t, processes.GetJSON(t.Context(), s.cluster.Addr(processes.HTTPPort, 0), "/switch", &sides))
		return sides[local.Namespace].Recorded
	})
}
