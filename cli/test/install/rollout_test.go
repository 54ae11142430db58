//go:build containers

package install

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestChartInControlPlane lets Kubernetes validate, schedule and upgrade the chart's objects.
func TestChartInControlPlane(t *testing.T) {
	_, err := processes.Build(false) // it may need the real network
	if must(t, err); !ownNetwork(t) {
		return
	}
	k, chart := newControlPlane(t), source(t, "deployments/helm/zankv")
	k.addMachine("m1", "")
	k.addMachine("m2", "")
	k.addMachine("control", "node-role.kubernetes.io/control-plane")
	k.addNamespace("two")
	run(t, k.upgrade(chart, "two", "--no-hooks", "--set=tls.secret=a,etcd.tlsSecret=b,backup.claim=c",
		"--set=syncers[0].name=b,syncers[0].config.target=b:12382")...)
	k.placed("two", "node", `^ m1 m2$`)
	k.placed("two", "etcd", `^ m1 m2$`)
	run(t, k.upgrade(chart, "two", "--no-hooks", "--reuse-values", "--set=etcd.clusterState=existing")...)

	k.addMachine("m3", "")
	k.placed("two", "node", `^m1 m2 m3$`)
	k.addNamespace("four")
	run(t, k.upgrade(chart, "four", "--no-hooks", "--set=node.replicas=4")...)
	k.placed("four", "node", `^m1( m1)? m2( m2)? m3( m3)?$`)

	k.addNamespace("db")
	run(t, k.upgrade(withRollingUpdates(t, chart), "db", "--no-hooks")...)
	k.kubelet("db").checkUpgrades(chart)
}

// placed waits until the scheduler has decided on the pods of a component, and matches their machines, in
// order. A pod without one comes first, as "".
func (k *controlPlane) placed(namespace, component, pattern string) {
	k.t.Helper()
	testkit.Await(k.t, "the machines of "+component, func() error {
		pods, err := k.pods(namespace)
		var machines []string
		for _, p := range pods {
			if p.component() == component && (p.Spec.NodeName != "" || p.has("PodScheduled=False")) {
				machines = append(machines, p.Spec.NodeName)
			}
		}
		if slices.Sort(machines); !regexp.MustCompile(pattern).MatchString(strings.Join(machines, " ")) {
			return errors.Join(err, fmt.Errorf("they are %q", machines))
		}
		return nil
	})
}

// withRollingUpdates returns a copy of the chart that leaves updates to Kubernetes, as its first release does.
func withRollingUpdates(t *testing.T, chart string) string {
	old := t.TempDir()
	must(t, os.CopyFS(old, os.DirFS(chart)))
	helpers := filepath.Join(old, "templates/_helpers.tpl")
	text := regexp.MustCompile(`(?m)^updateStrategy: .*`).ReplaceAllString(read(t, helpers), "")
	must(t, os.WriteFile(helpers, []byte(text), 0o600))
	return old
}

// checkUpgrades upgrades while pods are down. Each upgrade gives the pods another request of CPU time.
func (k *kubelet) checkUpgrades(chart string) {
	cpu := func(p *livePod) string { return p.Spec.Containers[0].Resources.Requests["cpu"] }
	begin := func(request string, options ...string) *processes.Process {
		line := k.upgrade(chart, k.namespace,
			fmt.Sprintf("--set=node.resources.requests.cpu=%s,etcd.resources.requests.cpu=%[1]s", request))
		helm := processes.New("helm", filepath.Join(k.t.TempDir(), "log"), line[0], append(line[1:], options...)...)
		must(k.t, helm.Start())
		k.t.Cleanup(func() {
			if helm.Kill(); k.t.Failed() {
				k.t.Log(helm.LogTail())
			}
		})
		return helm
	}
	// watch runs the kubelets until done, and fails if a quorum is lost meanwhile.
	watch := func(what string, least int, done func(ready []livePod) bool) {
		k.t.Helper()
		k.until(what, func(ready map[string][]livePod) error {
			if len(ready["node"]) < least || len(ready["etcd"]) < least {
				k.t.Fatalf("%s: %d nodes and %d members of etcd are ready", what, len(ready["node"]), len(ready["etcd"]))
			}
			if !done(append(ready["node"], ready["etcd"]...)) {
				return errors.New("not yet")
			}
			return nil
		})
	}
	finish := func(what string, least int, helm *processes.Process, request string) {
		k.t.Helper()
		watch(what, least, func([]livePod) bool { return helm.Alive() != nil })
		must(k.t, helm.Wait(k.t.Context()))
		watch(what, 3, func(ready []livePod) bool {
			return !slices.ContainsFunc(ready, func(p livePod) bool { return cpu(&p) != request })
		})
	}

	first := func(p *livePod) bool { return strings.HasSuffix(p.Metadata.Name, "-0") }
	k.sick = func(p *livePod) (bool, bool) { return first(p), true }
	watch("two ready pods of each kind", 0, func(ready []livePod) bool { return len(ready) == 4 })
	helm := begin("201m", "--server-side=false") // as upgrading-older.md says
	watch("an upgrade that doesn't cure pod 0", 2, func([]livePod) bool {
		return k.said("2 of 3 pods of zankv-node are ready\nzankv-node-2 waits until the other pods are ready\n" +
			"zankv-node-1 waits until the other pods are ready\n2 of 3 pods of zankv-etcd are ready\n")
	})
	k.sick = func(*livePod) (bool, bool) { return false, true }
	finish("its end after pod 0 has recovered", 2, helm, "201m")

	k.sick = func(p *livePod) (bool, bool) { return first(p) && cpu(p) != "202m", true }
	watch("pod 0 down again", 2, func(ready []livePod) bool { return len(ready) == 4 })
	finish("an upgrade that cures pod 0", 2, begin("202m", "--server-side=true", "--force-conflicts"), "202m")

	k.sick = func(p *livePod) (bool, bool) {
		crashes := !first(p) && cpu(p) != "203m"
		return crashes, !crashes
	}
	watch("two pods that crash", 1, func(ready []livePod) bool { return len(ready) == 2 })
	finish("an upgrade that cures both", 1, begin("203m"), "203m")
}
