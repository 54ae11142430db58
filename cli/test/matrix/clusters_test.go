package matrix

import (
	"errors"
	"strings"

	"github.com/zankv/zankv/cli/test/processes"
)

// The paths between two clusters.

func (tr *trip) sync(from, to *cluster) *processes.Process {
	return tr.background(tr.CDC, "sync", "--source", from.grpc, "--target", to.grpc, "--namespace", namespace)
}

// standby returns a cluster that is closed to clients and has the first phase, and its syncer.
func (tr *trip) standby(id string) (*cluster, *processes.Process) {
	b := tr.target(id, "--syncer-write-only")
	syncer := tr.sync(tr.source(), b)
	tr.reaches(tr.at(b.redis), tr.story.before)
	return b, syncer
}

func bySyncer(tr *trip) end {
	b, _ := tr.standby("live")
	tr.change()
	return tr.at(b.redis)
}

func byFullSync(tr *trip) end {
	tr.change()
	b := tr.target("late")
	must(tr.T, tr.sync(tr.source(), b).AwaitOutput(tr.Context(), "a full sync of a changefeed's target is done"))
	return tr.at(b.redis)
}

// throughKafka has the first phase in a full sync, and the second in the log's topic.
func throughKafka(tr *trip) end {
	topic, b := "kafka://"+tr.broker()+"/"+tr.topic("link"), tr.target("behind-kafka", "--syncer-write-only")
	producer := tr.background(tr.CDC, "sync", "--source", tr.source().grpc, "--target", topic)
	must(tr.T, producer.AwaitOutput(tr.Context(), "syncer started"))
	tr.background(tr.CDC, "sync", "--source", topic, "--target", b.grpc)
	tr.reaches(tr.at(b.redis), tr.story.before)
	tr.change()
	return tr.at(b.redis)
}

// now is the end of a path that must be complete when its program has ended. It reads only once.
func (tr *trip) now(c *cluster) end {
	got, err := read(tr.Context(), c.redis)
	must(tr.T, err)
	return func() (content, error) { return got, nil }
}

// expectRole checks whether clients can write to the trip's databases, and to one that is new.
func (tr *trip) expectRole(c *cluster, open bool) {
	for _, db := range []int{0, 1, 7, 12} {
		client := connect(c.redis, db)
		err := client.Set(tr.Context(), "probe", 1, 0).Err()
		if (err == nil) != open {
			tr.Errorf("SET in database %d of %s: %v", db, c.id, err)
		}
		must(tr.T, client.Close())
	}
}

func bySwitchover(tr *trip) end {
	a := tr.source()
	b, _ := tr.standby("dc-b")
	tr.caughtUp(b)
	tr.sync(b, a)
	tr.change()
	tr.do(tr.Repair, "switchover", "--from", a.grpc, "--to", b.grpc, "--namespace", namespace, "--state", tr.file("state"))
	far := tr.now(b)
	tr.expectRole(a, false)
	tr.expectRole(b, true)
	return far
}

// caughtUp waits until status finds nothing to lose. Equal contents don't show that the full sync of
// each partition has ended.
func (tr *trip) caughtUp(b *cluster) {
	tr.await("status finds nothing to lose", func() error {
		done := tr.try(tr.Repair, "status", "--clusters", tr.source().grpc+","+b.grpc)
		for line := range strings.Lines(done.Stdout) {
			if f := strings.Fields(line); len(f) > 4 && f[0] == "dc-a" && f[1] == "dc-b" && f[4] != "nothing" {
				return errors.New(line)
			}
		}
		return done.Err()
	})
}

// failover ends the source, and opens the standby.
func (tr *trip) failover(b *cluster) {
	a := tr.source()
	a.Kill()
	tr.do(tr.Repair, "failover", "--to", b.grpc, "--from-nodes", a.grpc, "--namespace", namespace, "--state", tr.file("state"))
}

// byFailover trusts status: the source dies as soon as that says that nothing would be lost.
func byFailover(tr *trip) end {
	b, syncer := tr.standby("dc-b")
	tr.change()
	tr.caughtUp(b)
	syncer.Kill()
	tr.failover(b)
	far := tr.now(b)
	tr.expectRole(b, true)
	return far
}

// byLoss has the second phase only in a cluster that dies, and sends it from there when that is back.
func byLoss(tr *trip) end {
	a := tr.source()
	b, syncer := tr.standby("dc-b")
	tr.caughtUp(b)
	syncer.Kill()
	tr.change()
	tr.failover(b)
	must(tr.T, a.Start())
	tr.reaches(tr.at(a.redis), tr.story.after)
	loss := []string{"loss", "--cluster", a.grpc, "--survivor", b.grpc}
	if done := tr.try(tr.Repair, loss...); done.Code != 1 {
		tr.Fatalf("loss: exit code %d, want 1\n%.2000s%s", done.Code, done.Stdout, done.Stderr)
	}
	tr.do(tr.Repair, append(loss, "--replay", "--no-confirm")...)
	return tr.now(b)
}

// byApply has the second phase only in the source. diff finds it, and apply writes it through the other
// cluster.
func byApply(tr *trip) end {
	a, b := tr.source(), tr.target("dc-b")
	syncer := tr.sync(a, b)
	tr.reaches(tr.at(b.redis), tr.story.before)
	tr.sync(b, a)
	tr.caughtUp(b)
	syncer.Kill()
	tr.change()
	plan := tr.file("plan")
	if done := tr.try(tr.Repair, "diff", "--a", a.grpc, "--b", b.grpc, "--plan", plan, "--prefer", "A"); done.Code != 1 {
		tr.Fatalf("diff: exit code %d, want 1\n%s%s", done.Code, done.Stdout, done.Stderr)
	}
	tr.do(tr.Repair, "apply", plan, "--through", "B", "--no-confirm")
	return tr.now(b)
}
