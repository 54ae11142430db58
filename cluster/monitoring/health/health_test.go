package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

var start = time.Unix(1795255200, 0)

// picture returns a healthy picture of node 1, which leads default-0 and follows in default-1, at a
// time after the start.
func picture(after time.Duration) *Picture {
	now := start.Add(after)
	return &Picture{
		Node: 1, Now: now, Election: time.Second,
		Replicas: []Replica{
			{Namespace: "default", Partition: "default-0", Leader: 1, Last: 90, Commit: 90, Applied: 90, Followers: []Follower{{Node: 2, Heard: now}, {Node: 3, Heard: now}}},
			{Namespace: "default", Partition: "default-1", Leader: 2, Last: 70, Commit: 70, Applied: 70},
		},
		Nodes: []Node{{ID: 1, Up: true}, {ID: 2, Up: true}, {ID: 3, Up: true}},
		Disk:  Disk{Folder: "/data", Free: 60 << 30, Size: 100 << 30},
		Etcd:  Etcd{Size: 10 << 20, Quota: 2 << 30},
	}
}

// found summarises a report: code, severity's first letter, partition and node of each finding.
func found(r *Report) string {
	var all []string
	for _, f := range r.Findings {
		one := string(f.Code) + " " + string(f.Severity[0])
		if f.Partition != "" {
			one += " " + f.Partition
		}
		if f.Node != 0 {
			one += fmt.Sprint(" ", f.Node)
		}
		all = append(all, one)
	}
	return strings.Join(all, ", ")
}

// TestJudge checks that each condition becomes its finding exactly after its patience, and that the
// finding ends with the condition.
func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*Picture)
		patience int // seconds
		want     string
		ready    bool
	}{
		"well":                  {func(*Picture) {}, 0, "", true},
		"the disk hangs":        {func(p *Picture) { p.Stalled = true }, 5, "stalled c 1", false},
		"one leader is missing": {func(p *Picture) { p.Replicas[1].Leader = 0 }, 5, "no-leader c default-1", true},
		"all leaders are missing": {func(p *Picture) {
			p.Replicas[0].Leader, p.Replicas[1].Leader = 0, 0
		}, 5, "no-leader c default-0, no-leader c default-1", false},
		"one namespace has none": {func(p *Picture) {
			p.Replicas[1] = Replica{Namespace: "other", Partition: "other-0"}
		}, 5, "no-leader c other-0", false},
		"nothing is committed":      {func(p *Picture) { p.Replicas[0].Last = 95 }, 10, "commit-stuck c default-0 1", true},
		"nothing is applied":        {func(p *Picture) { p.Replicas[1].Applied = 60 }, 10, "apply-stuck c default-1 1", true},
		"history was lost":          {func(p *Picture) { p.Replicas[1].LostHistory = true }, 0, "lost-history c default-1 1", true},
		"compaction is behind":      {func(p *Picture) { p.Replicas[0].WriteStopped = true }, 10, "write-stopped c default-0 1", true},
		"the store failed":          {func(p *Picture) { p.Replicas[0].EngineErrors = 2 }, 0, "engine-error c default-0 1", true},
		"a follower never answered": {func(p *Picture) { p.Replicas[0].Followers[1].Heard = time.Time{} }, 10, "replica-silent w default-0 3", true},
		"a follower is behind":      {func(p *Picture) { p.Replicas[0].Followers[0].Entries, p.Replicas[0].Followers[0].Bytes = 9, 20<<20 }, 20, "replica-behind w default-0 2", true},
		"a follower's disk is full": {func(p *Picture) {
			p.Replicas[0].Followers[0].Entries, p.Replicas[0].Followers[0].DiskFull = 9, true
		}, 5, "replica-behind w default-0 2", true},
		"a follower lacks little":  {func(p *Picture) { p.Replicas[0].Followers[0].Entries, p.Replicas[0].Followers[0].Bytes = 9, 1<<20 }, 0, "", true},
		"a node is down":           {func(p *Picture) { p.Nodes[2].Up = false }, 0, "node-down w 3", true},
		"a partition has no node":  {func(p *Picture) { p.Unserved = []string{"default-7"} }, 0, "no-replica c default-7", true},
		"stale metadata":           {func(p *Picture) { p.StaleNamespaces = []string{"old"} }, 0, "stale-metadata w old", true},
		"a replica isn't open":     {func(p *Picture) { p.Missing = []string{"default-7"} }, 20, "replica-missing w default-7 1", true},
		"work waits for a driver":  {func(p *Picture) { p.Driver.Work = "w" }, 45, "no-driver w", true},
		"free space can't be read": {func(p *Picture) { p.Disk = Disk{Unreadable: true} }, 0, "not-checked w 1", true},
		"a lost namespace":         {func(p *Picture) { p.LostNamespaces = []string{"old"} }, 0, "lost-namespace c old", true},
		"little space":             {func(p *Picture) { p.Disk.Free = 14 << 30 }, 0, "disk-low w 1", true},
		"no space":                 {func(p *Picture) { p.Disk.WritesNeed = 61 << 30 }, 0, "disk-full c 1", true},
		"a reserve":                {func(p *Picture) { p.Disk.Reserve = 61 << 30 }, 0, "disk-low w 1", true},
		"no space for the log":     {func(p *Picture) { p.LogDisk.WritesNeed = 1 }, 0, "disk-full c 1", true},
		"no space for a copy":      {func(p *Picture) { p.Disk.Refused.Bytes = 70 << 30 }, 0, "disk-low w 1", true},
		"a large disk":             {func(p *Picture) { p.Disk.Size = 10 << 40 }, 0, "", true},
		"a disk that isn't known":  {func(p *Picture) { p.Disk = Disk{} }, 0, "", true},
		"etcd is away":             {func(p *Picture) { p.Etcd = Etcd{Away: "refused"} }, 5, "etcd-away w", true},
		"a member of etcd is down": {
			func(p *Picture) { p.Etcd.Members = []EtcdMember{{}, {}, {Down: "gone"}} }, 5, "etcd-member-down w", true},
		"etcd hides its size": {func(p *Picture) { p.Etcd.Unasked = []string{"size"} }, 0, "etcd-unasked w", true},
		"a restore":           {func(p *Picture) { p.Restores = []Restore{{Namespace: "a"}} }, 0, "restore-unfinished w a", true},
		"a full sync":         {func(p *Picture) { p.FullSyncs = []FullSync{{Namespace: "a"}} }, 0, "full-sync-unfinished w a", true},
		"a late backup":       {func(p *Picture) { p.LateBackups = []LateBackup{{Namespace: "a"}} }, 0, "backup-overdue w a", true},
		"an import":           {func(p *Picture) { p.Imports = []Import{{Namespace: "a", Reported: p.Now.Add(time.Hour)}} }, 0, "importing w a", true},
		"a silent import":     {func(p *Picture) { p.Imports = []Import{{Namespace: "a"}} }, 0, "import-stuck w a", true},
		"a stopped import": {
			func(p *Picture) { p.Imports = []Import{{Namespace: "a", Reported: p.Now.Add(time.Hour), Problem: "x"}} },
			0, "import-stuck w a", true},
		"etcd fills":                {func(p *Picture) { p.Etcd.Size = 1600 << 20 }, 0, "etcd-low w", true},
		"etcd is full":              {func(p *Picture) { p.Etcd.Size = 2000 << 20 }, 0, "etcd-full c", true},
		"etcd says that it is full": {func(p *Picture) { p.Etcd.Alarms = []string{"NOSPACE"} }, 0, "etcd-full c", true},
		"etcd is corrupt":           {func(p *Picture) { p.Etcd.Alarms = []string{"CORRUPT"} }, 0, "etcd-full c", true},
	} {
		var w Watch
		w.Judge(picture(0))
		judge := func(second int, change func(*Picture)) *Report {
			p := picture(time.Duration(second) * time.Second)
			change(p)
			return w.Judge(p)
		}
		for second := 1; second < 1+c.patience; second++ {
			if r := judge(second, c.change); found(r) != "" || !r.Ready || r.Status != "ok" {
				t.Errorf("%s: after %d s already: %s", name, second-1, found(r))
			}
		}
		r := judge(1+c.patience, c.change)
		if found(r) != c.want || r.Ready != c.ready || !r.Ready && r.Why() == "" {
			t.Errorf("%s: got %q, ready %v; want %q, ready %v", name, found(r), r.Ready, c.want, c.ready)
		}
		for _, f := range r.Findings {
			if f.Reason == "" || len(f.Action) < 30 || !f.Since.Equal(start.Add(time.Second)) {
				t.Errorf("%s: %+v", name, f)
			}
		}
		if r := judge(2+c.patience, func(*Picture) {}); len(r.Findings) > 0 || !r.Ready {
			t.Errorf("%s: afterwards: %s", name, found(r))
		}
	}
}

// TestStarting checks that a node isn't ready before it has found a leader in each of its
// namespaces. Later a new namespace may take its time.
func TestStarting(t *testing.T) {
	var w Watch
	for second, c := range []struct {
		leaders [2]uint64
		opening bool
		want    string
		ready   bool
	}{
		{[2]uint64{0, 0}, true, "starting w 1", false},
		{[2]uint64{0, 0}, false, "starting w 1", false},
		{[2]uint64{2, 0}, false, "", true},
		{[2]uint64{0, 0}, false, "", true}, // an election
	} {
		p := picture(time.Duration(second) * time.Second)
		p.Opening = c.opening
		for i := range p.Replicas {
			p.Replicas[i].Leader = c.leaders[i]
		}
		if r := w.Judge(p); found(r) != c.want || r.Ready != c.ready {
			t.Errorf("after %d s: %q, ready %v", second, found(r), r.Ready)
		}
	}
	p := picture(time.Minute)
	p.Replicas = append(p.Replicas, Replica{Namespace: "new", Partition: "new-0"})
	if r := w.Judge(p); found(r) != "" || !r.Ready {
		t.Errorf("a new namespace: %q, ready %v", found(r), r.Ready)
	}
}

// TestStuckMeansStandingStill checks that a replica with slow progress isn't stuck, and that one
// without progress is, even while more and more entries wait.
func TestStuckMeansStandingStill(t *testing.T) {
	var moving, still Watch
	for second := range 30 {
		p := picture(time.Duration(second) * time.Second)
		p.Replicas[0].Last, p.Replicas[0].Commit, p.Replicas[0].Applied = 500, uint64(90+second/5), uint64(90+second/5)
		if r := moving.Judge(p); found(r) != "" {
			t.Fatalf("after %d s: %s", second, found(r))
		}
		p = picture(time.Duration(second) * time.Second)
		p.Replicas[0].Last += uint64(1 + second)
		if r := still.Judge(p); (found(r) == "commit-stuck c default-0 1") != (second >= 10) {
			t.Fatalf("after %d s: %q", second, found(r))
		}
	}
}

// TestSilentSince checks that a follower counts as silent from its last answer, not from the first
// look.
func TestSilentSince(t *testing.T) {
	p := picture(time.Minute)
	p.Replicas[0].Followers[0].Heard = start
	var w Watch
	r := w.Judge(p)
	if found(r) != "replica-silent w default-0 2" || !r.Findings[0].Since.Equal(start) || !strings.Contains(r.Findings[0].Reason, "lacks 0 entries, 0 B") {
		t.Errorf("%+v", r.Findings)
	}
}

// TestMerge checks that a problem found by several nodes appears once with its earliest time, and
// that the worst comes first.
func TestMerge(t *testing.T) {
	var reports []*Report
	for node := range uint64(3) {
		p := picture(time.Duration(node) * time.Second)
		p.Node, p.Nodes[2].Up = 3-node, false
		p.Replicas = []Replica{{Namespace: "default", Partition: "default-4"}}
		w := Watch{served: true}
		w.Judge(p)
		p.Now = p.Now.Add(10 * time.Second)
		reports = append(reports, w.Judge(p))
	}
	all := Merge(reports)
	if found(all) != "no-leader c default-4, node-down w 3" || all.Ready || all.Status != "critical" || !all.Findings[1].Since.Equal(start) {
		t.Errorf("%+v", all)
	}
	if none := Merge(nil); !none.Ready || none.Status != "ok" || none.Findings == nil {
		t.Errorf("%+v", none)
	}
}
