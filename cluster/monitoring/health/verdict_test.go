package health

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// TestVerdictNamesWhatIsNotChecked gives node 2 each kind of answer.
func TestVerdictNamesWhatIsNotChecked(t *testing.T) {
	const down = `{"code":"node-down","severity":"warning","node_id":9}`
	for name, c := range map[string]struct {
		status  int
		body    string
		want    string
		healthy bool
	}{
		"healthy":          {200, `{"node_id":2,"status":"ok","checks":1}`, "", true},
		"a newer release":  {200, `{"node_id":2,"status":"ok","checks":2}`, "", true},
		"a warning":        {200, `{"node_id":2,"status":"warning","checks":1,"findings":[` + down + `]}`, "node-down w 9", true},
		"the last release": {200, `{"node_id":2,"status":"warning","findings":[` + down + `]}`, "node-down w 9, not-checked w 2", false},
		"no such route":    {404, `404 page not found`, "not-checked w 2", false},
		"an error":         {500, `{"node_id":2,"status":"ok","checks":1}`, "health-unreachable w 2", false},
		"no JSON":          {200, `<html>`, "health-unreachable w 2", false},
		"other JSON":       {200, `{}`, "health-unreachable w 2", false},
		"another node":     {200, `{"node_id":3,"status":"ok","checks":1}`, "health-unreachable w 2", false},
		"a status alone":   {503, `{"node_id":2,"status":"critical","checks":1}`, "health-unreachable w 2", false},
		"an empty finding": {200, `{"node_id":2,"status":"warning","checks":1,"findings":[{}]}`, "health-unreachable w 2", false},
	} {
		a := Answer{Node: Node{ID: 2}}
		a.Report, a.Err = Read(2, c.status, []byte(c.body))
		if v := Verdict([]Answer{a}); found(v) != c.want || v.Healthy() != c.healthy {
			t.Errorf("%s: got %q, healthy %t; want %q, %t", name, found(v), v.Healthy(), c.want, c.healthy)
		}
	}
	for name, v := range map[string]*Report{"no node": Verdict(nil), "an older driver": OlderDriver()} {
		if found(v) != "not-checked w" || v.Healthy() {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestJudgeCluster(t *testing.T) {
	flaw := func(code Code, stuck bool) Cluster {
		return Cluster{Flaws: []Flaw{{Code: code, Partition: "default-0", Reason: "r", Stuck: stuck, Recoverable: true}}}
	}
	for _, c := range []struct {
		cluster      Cluster
		want, action string
		healthy      bool
	}{
		{flaw(NoQuorum, false), "no-quorum c default-0", "election", false},
		{flaw(NoQuorum, true), "no-quorum c default-0", "recover default-0", false},
		{flaw(UnderReplicated, false), "under-replicated w default-0", "by itself", true},
		{flaw(Misplaced, true), "misplaced w default-0", "start the nodes", false},
		{flaw(StepStuck, true), "step-stuck w default-0", "cancel default-0", false},
		{Cluster{Suspended: "r", Upgrading: true}, "moves-suspended w", "upgrade done", false},
		{Cluster{Suspended: "r"}, "moves-suspended w", "node stable", false},
		{Cluster{Growths: []WaitingGrowth{{"default", "r", "resume it"}}}, "growth-waits w default", "resume it", true},
		{Cluster{Leaderless: true}, "no-driver w", "reach etcd", true},
		{Cluster{Deaf: map[uint64]error{2: errors.New("403")}}, "no-driver w 2", "allow", true},
		{Cluster{EtcdAway: "refused"}, "etcd-away w", "start etcd", false},
		{Cluster{Nodes: []Node{{ID: 2}}, Unserved: []string{"default-0"}}, "no-replica c default-0, node-down w 2", "start", false},
	} {
		r := new(Watch).JudgeCluster(&c.cluster)
		if found(r) != c.want || r.Healthy() != c.healthy || !strings.Contains(r.Findings[0].Action, c.action) {
			t.Errorf("got %+v, want %s with %q, healthy %t", r, c.want, c.action, c.healthy)
		}
	}
}

// TestFindingOfADriver follows a finding from the driver to a node, until it expires there.
func TestFindingOfADriver(t *testing.T) {
	var driver, node Watch
	c := &Cluster{Now: start, Nodes: []Node{{ID: 3}}, Flaws: []Flaw{{Code: NoQuorum, Partition: "default-0", Reason: "r"}}}
	if told := driver.JudgeCluster(c).Lasting(start); len(told) > 0 {
		t.Errorf("told at the first look: %+v", told)
	}
	c.Now = start.Add(5 * time.Second)
	body, err := json.Marshal(Message{Findings: driver.JudgeCluster(c).Lasting(c.Now), ValidMillis: 30_000})
	heard := Driver{Heard: c.Now}
	if err := errors.Join(err, json.Unmarshal(body, &heard.Message), heard.Validate()); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		second      int
		want, brief string
	}{
		{5, "no-quorum c default-0", ""}, {34, "no-quorum c default-0", ""},
		{35, "", ""}, {79, "", ""}, {80, "no-driver w", "no-driver w"},
	} {
		p := picture(time.Duration(step.second) * time.Second)
		p.Driver = heard
		if r := node.Judge(p); found(r) != step.want || found(r.Brief()) != step.brief || !r.Ready {
			t.Errorf("after %d s: got %+v, want %q, and %q for drivers", step.second, r, step.want, step.brief)
		}
	}
	for _, m := range []Message{{}, {ValidMillis: 1 << 62}, {ValidMillis: 1, Findings: []Finding{{Code: NoQuorum}}}} {
		if m.Validate() == nil {
			t.Errorf("%+v is accepted", m)
		}
	}
}

// TestFindingAppearsOnce matters because Prometheus refuses a scrape that has a series twice.
func TestFindingAppearsOnce(t *testing.T) {
	p := picture(0)
	p.Unserved = []string{"default-7", "default-7"}
	if r := new(Watch).Judge(p); found(r) != "no-replica c default-7" {
		t.Error(found(r))
	}
}
