package placement

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/zankv/zankv/cluster/meta"
)

// TestScenes runs the scenes in testdata. Balancing is allowed at first, and the grace time is 16
// minutes. Commands:
//
//	cluster       creates or changes what the lines name:
//	                node 3 dc_info=a rack=r1 ssd    with these tags, or with more of them
//	                node 3 stop | start | drain | replace=4 | lose-disk | forget | disk=100 free=20 spare=5 (in GB)
//	                node 3 back | behind | unfit    has just started again; isn't caught up; refuses to lead
//	                namespace default replicas=3 tags=ssd leaders=a,b
//	                default-0 1 2 3 size=5          a partition with its voters, 5 GB
//	                settings balancing=false upgrading=true stable=6
//	wait 17m      lets time pass
//	next          prints the next steps
//	begin         begins the next steps, which then run on
//	obsolete      prints why running steps are to be given up
//	run           carries out steps until none are left, prints them and the voters in the end. The
//	              preferred leader comes first
//	explain       prints what isn't as wanted, with ! where somebody has to act
func TestScenes(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{limits: DefaultLimits()}
		w.Now = time.Unix(1e9, 0)
		w.Settings = Settings{Balancing: true, Grace: 16 * time.Minute}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			switch d.Cmd {
			case "cluster":
				for line := range strings.Lines(d.Input) {
					w.set(strings.Fields(line))
				}
			case "wait":
				w.Now = w.Now.Add(must(time.ParseDuration(d.CmdArgs[0].Key)))
			case "next":
				for _, s := range Next(&w.Picture, w.limits) {
					fmt.Fprintln(&out, s)
				}
			case "begin":
				w.Running = append(w.Running, Next(&w.Picture, w.limits)...)
			case "obsolete":
				for _, s := range w.Running {
					fmt.Fprintf(&out, "%s: %s\n", s.Partition, Obsolete(&w.Picture, s))
				}
			case "run":
				w.play(t, &out)
			case "explain":
				for _, f := range Explain(&w.Picture) {
					about := "cluster"
					if f.Partition != (meta.PartitionID{}) {
						about = f.Partition.String()
					}
					fmt.Fprintf(&out, "%s%s: %s\n", about, map[bool]string{true: "!"}[f.Stuck], f.Text)
				}
			default:
				d.Fatalf(t, "unknown command")
			}
			return out.String()
		})
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// String returns the step as scenes print it.
func (s Step) String() string {
	out := fmt.Sprintf("%s: %s", s.Partition, s.Kind)
	if s.From != 0 {
		out += fmt.Sprint(" from ", s.From)
	}
	if s.To != 0 {
		out += fmt.Sprint(" to ", s.To)
	}
	if s.Bytes > 0 {
		out += fmt.Sprintf(", %d GB", s.Bytes/1e9)
	}
	return fmt.Sprintf("%s, leader %d, %s: %s", out, s.Leader, s.Cause, s.Reason)
}

// play carries out steps one after the other.
func (w *world) play(t *testing.T, out *strings.Builder) {
	for range 1000 {
		next := Next(&w.Picture, w.limits)
		if err := w.check(next); err != nil {
			t.Fatal(err)
		}
		if len(next) == 0 {
			for _, p := range w.Partitions {
				fmt.Fprintln(out, p.ID, p.Voters)
			}
			return
		}
		fmt.Fprintln(out, next[0])
		for done := false; !done; {
			var err error
			if done, err = w.advance(next[0]); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Fatalf("there is no end:\n%s", out)
}

// set creates or changes what a line names.
func (w *world) set(words []string) {
	switch words[0] {
	case "node":
		w.setNode(meta.NodeID(must(strconv.Atoi(words[1]))), words[2:])
	case "namespace":
		i := slices.IndexFunc(w.Namespaces, func(ns Namespace) bool { return ns.Name == words[1] })
		if i < 0 {
			i = len(w.Namespaces)
			w.Namespaces = append(w.Namespaces, Namespace{Name: words[1]})
		}
		for _, word := range words[2:] {
			switch key, value, _ := strings.Cut(word, "="); key {
			case "replicas":
				w.Namespaces[i].Replicas = must(strconv.Atoi(value))
			case "tags":
				w.Namespaces[i].Tags = map[string]string{value: ""}
			case "leaders":
				w.Namespaces[i].LeaderDCs = strings.Split(value, ",")
			}
		}
	case "settings":
		for _, word := range words[1:] {
			switch key, value, _ := strings.Cut(word, "="); key {
			case "balancing":
				w.Settings.Balancing = value == "true"
			case "upgrading":
				w.Settings.Upgrading = value == "true"
			case "stable":
				w.Settings.StableNodes = must(strconv.Atoi(value))
			}
		}
	default:
		p := Partition{ID: must(meta.ParsePartitionID(words[0])), Bytes: 1e9}
		for _, word := range words[1:] {
			if size, ok := strings.CutPrefix(word, "size="); ok {
				p.Bytes = int64(must(strconv.Atoi(size))) * 1e9
			} else {
				p.Voters = append(p.Voters, meta.NodeID(must(strconv.Atoi(word))))
			}
		}
		p.CaughtUp, p.Leader = slices.Clone(p.Voters), p.Voters[0]
		w.Partitions = append(w.Partitions, p)
	}
}

func (w *world) setNode(id meta.NodeID, words []string) {
	if w.node(id) == nil {
		w.Nodes = append(w.Nodes, Node{ID: id, Tags: map[string]string{}})
	}
	n := w.node(id)
	for _, word := range words {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "stop":
			w.stop(id)
		case "start":
			w.start(id)
		case "back":
			w.start(id)
			n.BackSince = w.Now
		case "behind", "unfit":
			w.sicken(id, key)
		case "drain":
			n.Draining = true
		case "replace":
			n.ReplaceBy = meta.NodeID(must(strconv.Atoi(value)))
		case "lose-disk":
			w.loseDisk(id)
		case "forget":
			w.Nodes = slices.DeleteFunc(w.Nodes, func(n Node) bool { return n.ID == id })
		case "disk":
			n.Disk = int64(must(strconv.Atoi(value))) * 1e9
		case "free":
			n.Free = int64(must(strconv.Atoi(value))) * 1e9
		case "spare":
			n.Holder, n.Spare = "a consumer", int64(must(strconv.Atoi(value)))*1e9
		default:
			n.Tags[key] = value
		}
	}
}

// sicken lets a node's replicas fall behind, or makes them refuse to lead.
func (w *world) sicken(id meta.NodeID, how string) {
	for i := range w.Partitions {
		if p := &w.Partitions[i]; how == "behind" {
			p.CaughtUp = without(p.CaughtUp, id)
		} else {
			p.Unfit = with(p.Unfit, id)
		}
	}
}
