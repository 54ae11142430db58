package faults

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// stormCaughtUp reports whether a replica has all that its leader has committed, and may vote.
func stormCaughtUp(r, leader *Replica) bool {
	_, err := os.Stat(filepath.Join(r.Node.Dir(), "rejoin"))
	return err != nil && r.Stat.Applied >= leader.Stat.Commit && !leader.Stat.Progress[r.Stat.ID].Unfit
}

// garble inverts 16 bytes in the first half of a random file that matches a pattern. It returns the file's
// name and new content, or "" if there is no such file.
func (s *storm) garble(r *rand.Rand, pattern string) (string, []byte) {
	paths, err := filepath.Glob(pattern)
	if s.Must(err); len(paths) == 0 {
		return "", nil
	}
	path := stormPick(r, paths)
	content, err := os.ReadFile(path)
	s.Must(err)
	used := len(bytes.TrimRight(content, "\x00"))
	if used < 64 {
		return "", nil
	}
	within := stormPick(r, []int{16, used / 2}) // a header is a small target
	for i, at := 0, r.IntN(within); i < 16; i++ {
		content[at+i] ^= 0xff
	}
	s.Must(os.WriteFile(path, content, 0o600))
	return filepath.Base(path), content
}

func (s *storm) damageLog(r *rand.Rand) string {
	n := s.victim(r)
	if len(s.held(n)) == 0 || !s.mayHarm(s.held(n)...) {
		return ""
	}
	s.down(r, n)
	n.Kill()
	s.harm(n, stormCaughtUp, s.held(n)...)
	dir := filepath.Join(n.Dir(), "wal")
	if r.IntN(2) == 0 {
		s.Must(os.RemoveAll(dir))
		return fmt.Sprintf("kill %s, and remove its log", n)
	}
	name, _ := s.garble(r, filepath.Join(dir, "*"))
	s.garbledLogs[n] = true
	return fmt.Sprintf("kill %s, and garble its log file %q", n, name)
}

// restartGarbled restarts a node once if it reports the damage to its log. It would show that warning for an hour. If
// the damaged file is still in use, the warning comes back.
func (s *storm) restartGarbled() {
	for _, n := range s.Nodes {
		var report string
		_ = n.Call(http.MethodGet, "/health", &report) // with other findings, the status isn't 200
		if s.garbledLogs[n] && strings.Contains(report, string(health.LogDamaged)) {
			delete(s.garbledLogs, n)
			s.note("restart " + n.Name + ", which reports the damage to its log")
			n.Restart()
		}
	}
}

func (s *storm) damageStore(r *rand.Rand) string {
	n, p := s.victim(r), r.IntN(s.partitions())
	if !s.mayHarm(p) || stormRaftID(n, p) == 0 {
		return ""
	}
	_, _ = n.Do("SAVE") // writes table files, if the node is able to
	if !s.mayHarm(p) || stormRaftID(n, p) == 0 {
		return ""
	}
	s.down(r, n)
	n.Kill()
	if !s.opts.Rocks || r.IntN(4) == 0 {
		s.harm(n, stormCaughtUp, p)
		s.Must(os.RemoveAll(n.ReplicaDir(p)))
		return fmt.Sprintf("kill %s, and remove its %s", n, Partition(p))
	}
	name, content := s.garble(r, filepath.Join(n.ReplicaDir(p), "store", "*.sst"))
	s.harm(n, func(r, leader *Replica) bool {
		now, _ := os.ReadFile(filepath.Join(n.ReplicaDir(p), "store", name)) // nil if the file is gone
		return (name == "" || !bytes.Equal(now, content)) && stormCaughtUp(r, leader)
	}, p)
	return fmt.Sprintf("kill %s, and garble the table file %q of %s", n, name, Partition(p))
}

// Each partition has keys with the value stormCanary. alter changes only those: until the replicas
// are compared, nothing can keep the writer from reading an altered value.
const stormCanary = "canary=good"

// stormCanaries returns those of one of so many partitions: a key for each partition that it may grow to.
func stormCanaries(partition, of int) (keys []string) {
	for p := range stormPartitions {
		key := keyIn(p, stormPartitions, "canary")
		if int(store.PartitionBySlot([]byte(key), uint32(of))) == partition {
			keys = append(keys, key)
		}
	}
	return keys
}

func (s *storm) writeCanaries(partition, of int) error {
	for _, key := range stormCanaries(partition, of) {
		if _, err := s.Leader(partition).Do("SET", key, stormCanary); err != nil {
			return err
		}
	}
	return nil
}

func (s *storm) checkCanaries() {
	for _, key := range stormCanaries(0, 1) {
		for _, n := range s.Nodes {
			if got := n.Must("GET", key); got != stormCanary {
				s.T.Errorf("%s reads the altered value %q of %s", n, got, key)
			}
		}
	}
}

func (s *storm) alter(r *rand.Rand) string {
	n, p := s.victim(r), r.IntN(s.partitions())
	if !s.mayHarm(p) || !n.Running() || s.busy["disk of "+n.Name] || n.Alter(p, stormCanary, "canary=evil") != nil {
		return ""
	}
	s.harmed = append(s.harmed, &stormHarm{partition: s.growth.affected(p), raftID: stormAnyReplica})
	s.altered = append(s.altered,
		stormAlteration{n, n.ID(), s.growth.affected(p), len(s.Logs()), time.Now(), map[uint64]bool{}})
	return fmt.Sprintf("alter a value of %s on %s", Partition(p), n)
}

// stormAlteration is a value that alter has changed.
type stormAlteration struct {
	node      *Node
	id        meta.NodeID
	partition int
	logged    int // the length of the logs at that time
	at        time.Time
	forgiven  map[uint64]bool // by group, for stormAnyPartition
}

// copied reports whether the odd replica has sent a snapshot before it was rebuilt.
func (a stormAlteration) copied(logs string, group uint64) bool {
	rebuilt := fmt.Sprintf(`%-6s level=INFO msg="a damaged replica was rebuilt" partition=%s`, a.node, Partition(a.partition))
	odd, _, _ := strings.Cut(logs[a.logged:], rebuilt)
	return regexp.MustCompile(fmt.Sprintf(`"snapshot received".* from=%d group=%d `, a.id, group)).MatchString(odd)
}

// undecided reports whether a comparison has ended in a tie, in a group that has had a snapshot.
func (s *storm) undecided(partition int, group uint64) bool {
	var answer struct{ Partitions []nodeapi.ScrubStatus }
	err := s.Leader(partition).Call(http.MethodGet, nodeapi.ScrubPath, &answer)
	return err == nil && slices.ContainsFunc(answer.Partitions, func(st nodeapi.ScrubStatus) bool {
		return st.Partition == Partition(partition).String() && st.State == nodeapi.ScrubUndecided
	}) && regexp.MustCompile(fmt.Sprintf(`"snapshot received".* group=%d `, group)).MatchString(s.Logs())
}

// forgiveCopies does the operator's part: it writes an altered key again if a recent copy has left the
// comparison without a majority, or if the odd replica was copied while another one was out of reach. disks.md
// has both limits.
func (s *storm) forgiveCopies() {
	ns := s.Etcd.Store().View().Namespaces[Namespace]
	s.altered = slices.DeleteFunc(s.altered, func(a stormAlteration) bool {
		if a.partition != stormAnyPartition {
			return s.forgiveCopy(ns, a)
		}
		for a.partition = range ns.Partitions {
			if group := ns.GroupID(a.partition); !a.forgiven[group] {
				a.forgiven[group] = s.forgiveCopy(ns, a)
			}
		}
		return false
	})
}

func (s *storm) forgiveCopy(ns *meta.NamespaceView, a stormAlteration) bool {
	group := ns.GroupID(a.partition)
	unseen := s.outage.After(a.at) && a.copied(s.Logs(), group)
	if !unseen && !s.undecided(a.partition, group) {
		return false
	}
	s.note("write the key again that was altered and copied in " + Partition(a.partition).String())
	return s.writeCanaries(a.partition, len(ns.Partitions)) == nil
}
