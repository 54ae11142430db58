//go:build containers

package install

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestChartValues(t *testing.T) {
	version := strings.TrimSpace(read(t, source(t, "cli/internal/program/VERSION")))
	want(t, run(t, helm(t, "template zankv", "allow=all")...), `image: "zankv:`+version+`"`)

	for values, refusal := range map[string]string{
		"":                              "set tls.secret, or",
		"tls.secret=a":                  "set etcd.tlsSecret too",
		"tls.secret=a etcd.tlsSecret=b": "no client could use namespace default",
		"allow=all node.replicas=2":     "more replicas than there are nodes",
	} {
		want(t, fmt.Sprint(try(helm(t, "template zankv", strings.Fields(values)...)...)), refusal)
	}

	objects := render(t, "allow=all", "etcd.endpoints={http://etcd:2379}", "node.config.memory_bytes=8589934592")
	if objects["StatefulSet/zankv-etcd"] != nil {
		t.Error("the chart runs etcd although it has endpoints")
	}
	want(t, objects["ConfigMap/zankv-config"].Data["node.json"], `(?s)"http://etcd:2379".*"memory_bytes": 8589934592,`)
}

func TestChartWithoutTLS(t *testing.T) {
	if !apart(t) {
		return
	}
	r := &release{engine: newEngine(t), objects: render(t, "allow={10.0.0.0/8}"), zones: []string{"", "", ""}}
	r.check(`(12380 +- .*ok\n.*){3}`, "redis-cli")
}

// TestChartWithTLS takes its certificates, secrets and values from containers.md.
func TestChartWithTLS(t *testing.T) {
	if !apart(t) {
		return
	}
	r := &release{engine: newEngine(t), secrets: map[string]map[string]string{}, zones: []string{"a", "b", "c"}}
	sh := newShell(t, nil)
	// These functions print what the page asks of the two programs.
	sh.run("PATH=" + r.image + `/bin:$PATH; kubectl() { echo "kubectl $*"; }; helm() { echo "helm $*"; }`)
	var values []string
	for line := range strings.Lines(sh.follow(readPage(t, "containers.md"))) {
		words := strings.Fields(line)
		for i, word := range words {
			if file, ok := strings.CutPrefix(word, "--from-file="); ok && words[0] == "kubectl" {
				secret := words[slices.Index(words, "generic")+1]
				if r.secrets[secret] == nil {
					r.secrets[secret] = map[string]string{}
				}
				key, path, _ := strings.Cut(file, "=")
				r.secrets[secret][key] = read(t, sh.dir, path)
			} else if word == "--values" && words[0] == "helm" {
				values = append(values, "--values="+filepath.Join(sh.dir, words[i+1]))
			}
		}
	}
	r.objects = render(t, values...)
	r.check(`(12380 +[abc] .*ok\n.*){3}`, "redis-cli", "--tls", "--cacert", filepath.Join(sh.dir, "tls/ca.crt"),
		"--user", "default", "--pass", read(t, sh.dir, "password"))
}

// check takes a release through its first start, the loss of a majority, and the return of all pods
// under new addresses.
func (r *release) check(nodeList string, client ...string) {
	t := r.t
	etcd, nodes, drivers := r.pods("zankv-etcd"), r.pods("zankv-node"), r.pods("zankv-driver")
	redis := func(p pod, reply string, command ...string) {
		t.Helper()
		await(t, "^"+reply+"\n", slices.Concat(client, []string{"-h", p.address, "-p", "16379"}, command)...)
	}
	setUp := func() {
		job := r.pod(r.object("Job", "zankv-setup"), "zankv-setup", "")
		r.create(job.container)
		r.run(job)
		r.finish(job.container)
	}

	r.run(etcd[0], nodes[0], drivers[0])
	r.waiting(etcd[0])
	r.waiting(drivers[0])
	nodes[0].probe(t, nodes[0].spec.Startup, "(406|000)")
	r.run(slices.Concat(etcd[1:], nodes[1:], drivers[1:])...)
	r.ready(slices.Concat(etcd, nodes, drivers)...) // helm --wait runs the job only then
	setUp()
	redis(nodes[0], "OK", "set", "greeting", "hello")
	redis(nodes[2], "hello", "get", "greeting")
	await(t, nodeList, r.inside(drivers[0].container, "placedriver", "ctl", "node", "list")...)

	nodes[1].off()
	nodes[2].off()
	r.waiting(nodes[0])

	all := slices.Concat(etcd, nodes, drivers)
	for _, p := range all {
		p.off()
	}
	for _, p := range all {
		r.create(p.container)
	}
	r.run(slices.Concat(etcd, nodes[:1], drivers)...)
	r.waiting(nodes[0])
	nodes[0].probe(t, nodes[0].spec.Startup, "406")
	r.run(nodes[1:]...)
	r.ready(all...)
	setUp() // as after an upgrade
	redis(nodes[1], "hello", "get", "greeting")
	await(t, "3 of 3 data nodes", r.inside(drivers[0].container, "placedriver", "ctl", "health")...)
}
