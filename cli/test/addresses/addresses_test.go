package addresses

import (
	"context"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/faults"
	"github.com/zankv/zankv/cli/test/processes"
)

// commandWithin bounds a command, in virtual time.
const commandWithin = time.Minute

func TestSickFirstAddress(t *testing.T) {
	for _, sickness := range []struct {
		name, warning string
		begin         func(n *faults.Node, d *faults.Driver, x site)
	}{
		{"silent", "", func(n *faults.Node, d *faults.Driver, _ site) {
			n.Isolate(true)
			d.Isolate(true)
		}},
		{"cut off", "is cut off from a leader", func(n *faults.Node, d *faults.Driver, _ site) {
			n.CutOff(true)
			n.LoseEtcd(true)
			d.LoseEtcd(true)
		}},
		{"cut off with etcd", "is cut off from a leader", func(n *faults.Node, _ *faults.Driver, _ site) { n.CutOff(true) }},
		{"without etcd", "can't reach etcd", func(n *faults.Node, d *faults.Driver, _ site) {
			n.LoseEtcd(true)
			d.LoseEtcd(true)
		}},
		{"another cluster", `leads to cluster "x"`, func(n *faults.Node, d *faults.Driver, x site) {
			n.LeadTo(x.Nodes[0]) // it runs on, and stays registered
			d.Kill()
			x.Network.Redirect(d.HTTPAddress(), x.drivers[0].HTTPAddress())
		}},
	} {
		t.Run(sickness.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			faults.Run(t, options("a", 3), func(a *faults.Cluster) {
				w := newWorld(a)
				w.play(prelude)
				for _, s := range []site{w.a, w.b} {
					sickness.begin(s.Nodes[0], s.drivers[0], w.x)
				}
				a.Sleep(30 * time.Second)
				before := w.x.state()
				if sickness.warning != "" {
					w.play([]row{{"zankv-cdc changefeed list --nodes $A", "0",
						a.Nodes[0].GRPCAddress() + " is passed over: .*" + sickness.warning}})
				}
				w.play(script)
				if after := w.x.state(); after != before {
					w.Errorf("the stranger has changed from %s to %s", before, after)
				}
			})
		})
	}
}

func (w *world) play(rows []row) {
	for _, r := range rows {
		if line, ok := strings.CutSuffix(r.line, " &"); ok {
			w.spawn(line)
			continue
		}
		w.a.Logf("$ %s", r.line)
		ctx, cancel := context.WithTimeout(w.ctx, commandWithin)
		code, output := w.run(ctx, r.line)
		found := regexp.MustCompile("(?s)" + r.output).FindStringSubmatch(output)
		if !strings.Contains(r.codes, strconv.Itoa(code)) || found == nil || ctx.Err() != nil ||
			misleading.MatchString(output) {
			w.Errorf("%s: exit code %d (%v), want one of %s and %q\n%.1500s", r.line, code, ctx.Err(), r.codes, r.output, output)
		}
		if cancel(); len(found) > 1 {
			w.words["FOUND"] = found[1]
		}
	}
}

// misleading finds what holds only for the sick machine.
var misleading = regexp.MustCompile(`no-quorum|ctl partition recover|--stale`)

// commands returns the commands that begin with some words, as the shell's completion lists them.
func commands(t *testing.T, dir string, words ...string) (all []string) {
	out, err := processes.Output(t.Context(), filepath.Join(dir, words[0]),
		append(slices.Clone(words[1:]), "--generate-bash-completion")...)
	if err != nil {
		t.Fatal(err)
	}
	for _, word := range strings.Fields(out) {
		if !strings.HasPrefix(word, "-") && word != "version" && word != "completion" {
			all = append(all, commands(t, dir, append(slices.Clone(words), word)...)...)
		}
	}
	if all == nil || words[0] == "backup" && len(words) == 1 {
		all = append(all, strings.Join(words, " "))
	}
	return all
}

func TestEveryCommandHasARow(t *testing.T) {
	built, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, name := range append(slices.Collect(maps.Keys(programs)), "zankv") {
		all = append(all, commands(t, filepath.Dir(built.Zankv), name)...)
	}
	for _, command := range all {
		has := slices.ContainsFunc(script, func(r row) bool { return strings.HasPrefix(r.line, command+" ") })
		if exempt := slices.Contains(withoutNodes, command); has == exempt {
			t.Errorf("%s has a row: %t, and is in withoutNodes: %t", command, has, exempt)
		}
	}
	for _, command := range withoutNodes {
		if !slices.Contains(all, command) {
			t.Errorf("there is no command %s", command)
		}
	}
}
