package matrix

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// The paths that copy a state.

// bySnapshot moves the only replica of each partition to a new node, and ends the old one.
func bySnapshot(tr *trip) end {
	c, err := processes.Start(tr.Context(), processes.Options{
		Binaries: tr.Binaries, Dir: tr.TempDir(), Nodes: 1, Partitions: 1, Replicas: 1, Namespace: namespace, Drivers: 1,
		NamespaceFlags: policy(tr.kinds),
	})
	must(tr.T, err)
	tr.Cleanup(c.Kill)
	old := c.Nodes[0]
	tr.story = tr.newStory(tr.T, &cluster{redis: old.Bound(namespace)}, tr.kinds)
	tr.change()
	health, err := c.Health(tr.Context())
	must(tr.T, err)
	fresh, err := c.AddNode()
	must(tr.T, err)
	start(tr.T, fresh.Process, func(context.Context) error { return fresh.Start() })
	testkit.Await(tr, "the new node", func() error { return fresh.Healthy(tr.Context()) })
	tr.do(tr.Driver, "ctl", "node", "remove", fmt.Sprint(health.Nodes[0].ID), "--wait", "--driver", c.Drivers[0].Address)
	old.Kill()
	log, err := fresh.Output()
	must(tr.T, err)
	if n := strings.Count(log, "snapshot installed"); n < len(health.Namespaces) {
		tr.Errorf("%d snapshots for %d partitions", n, len(health.Namespaces))
	}
	return tr.at(fresh.Bound(namespace))
}

// backup makes a backup of the source, and returns its directory.
func (tr *trip) backup(flags ...string) (dir string) {
	dir = tr.TempDir()
	tr.do(tr.Backup, append([]string{"-lookup", tr.source().grpc, "-ns", namespace, "-data_dir", dir, "-qps", "0"}, flags...)...)
	return dir
}

func restoring(to *cluster, data string, flags ...string) []string {
	return append([]string{"-lookup", to.grpc, "-data", data, "-qps", "0"}, flags...)
}

func byBackup(tr *trip) end {
	tr.change()
	to := tr.target("dc-b")
	tr.do(tr.Restore, restoring(to, tr.backup())...)
	return tr.at(to.redis)
}

// toMoment has the first phase in a backup, and the second in the archive.
func toMoment(tr *trip) end {
	dir := tr.backup("--archive", "file://"+tr.TempDir())
	tr.change()
	to := tr.target("dc-b")
	args := restoring(to, dir, "--to", time.Now().UTC().Format(time.RFC3339Nano))
	tr.await("the archive reaches the moment", func() error { return tr.try(tr.Restore, append(args, "--dry-run")...).Err() })
	tr.do(tr.Restore, args...)
	return tr.at(to.redis)
}

// rdbFile returns an RDB file with the second phase.
func (tr *trip) rdbFile(flags ...string) string {
	tr.change()
	files, err := filepath.Glob(filepath.Join(tr.backup(append(flags, "--format", "rdb")...), "*.rdb"))
	if err != nil || len(files) != 1 {
		tr.Fatalf("RDB files: %q, %v", files, err)
	}
	return files[0]
}

func byRDBFile(tr *trip) end {
	file, to := tr.rdbFile("--rdb-server", "redis8+json"), tr.target("dc-b")
	tr.do(tr.Restore, restoring(to, file, "-ns", namespace)...)
	return tr.at(to.redis)
}

// redis starts Debian's redis-server.
func (tr *trip) redis(dir string, flags ...string) *processes.Redis {
	r, err := processes.StartRedis(tr.Context(), "redis-server", dir, flags...)
	must(tr.T, err)
	start(tr.T, r.Process, func(context.Context) error { return nil })
	return r
}

func intoRedisFile(tr *trip) end {
	file := tr.rdbFile()
	return tr.at(tr.redis(filepath.Dir(file), "--dbfilename", filepath.Base(file)).Addr())
}

func byRedisCLI(tr *trip) end {
	tr.change()
	host, port, _ := net.SplitHostPort(tr.source().redis)
	file, to := tr.file("dump.rdb"), tr.target("dc-b")
	tr.do("redis-cli", "-h", host, "-p", port, "--rdb", file)
	tr.do(tr.Restore, restoring(to, file, "-ns", namespace)...)
	return tr.at(to.redis)
}

// intoRedisReplica has no program with an exit code. A refusal is the replica's error, with a link that
// is down.
func intoRedisReplica(tr *trip) end {
	host, port, _ := net.SplitHostPort(tr.source().redis)
	replica := tr.redis(tr.TempDir(), "--replicaof", host, port)
	if tr.refusal != "" {
		must(tr.T, replica.AwaitOutput(tr.Context(), tr.refusal))
		if info := tr.do("redis-cli", "-p", fmt.Sprint(replica.Port), "info"); !strings.Contains(info, "link_status:down") {
			tr.Fatal(info)
		}
		panic(errRefused)
	}
	tr.reaches(tr.at(replica.Addr()), tr.story.before)
	tr.change()
	return tr.at(replica.Addr())
}

func byImport(tr *trip) end {
	from, to := tr.redis(tr.TempDir(), "--repl-diskless-sync-delay", "0"), tr.target("dc-b")
	tr.story = tr.newStory(tr.T, &cluster{redis: from.Addr()}, tr.kinds)
	line := []string{"import", "--source", "redis://" + from.Addr(), "--nodes", to.grpc, "--dir", tr.TempDir()}
	tr.background(tr.CDC, line...)
	tr.reaches(tr.at(to.redis), tr.story.before)
	tr.change()
	tr.do(tr.CDC, append(line, "--cutover", "--max-pause", "1m")...)
	return tr.at(to.redis)
}
