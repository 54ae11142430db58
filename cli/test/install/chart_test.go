//go:build containers

package install

import (
	"fmt"
	"os"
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
		"allow=all backup.claim=a backup.bucket=b": "not both",
		"allow=all syncers[0].name=b":              "set config.target",
		"allow=all etcd.clusterState=old":          "want new or existing",
		"allow=all node.replicas=2":                "more replicas than there are nodes",
	} {
		want(t, fmt.Sprint(try(helm(t, "template zankv", strings.Fields(values)...)...)), refusal)
	}

	objects := render(t, "allow=all", "etcd.endpoints={http://etcd:2379}", "node.config.memory_bytes=8589934592")
	if objects["StatefulSet/zankv-etcd"] != nil {
		t.Error("the chart runs etcd although it has endpoints")
	}
	want(t, objects["ConfigMap/zankv-config"].Data["node.json"], `(?s)"http://etcd:2379".*"memory_bytes": 8589934592,`)
	for _, file := range []string{"node.json", "placedriver.json"} {
		want(t, objects["ConfigMap/zankv-config"].Data[file], `"trust_loopback": false`)
	}
}

func TestChartWithoutTLS(t *testing.T) {
	e := withImage(t)
	if e == nil {
		return
	}
	r := &release{engine: e, zones: []string{"", "", ""}}
	r.objects = render(t, "allow={10.0.0.0/8}", "backup.claim=backups",
		"namespaces[0].name=default,namespaces[0].port=16379,namespaces[0].sentinelPort=26379",
		"syncers[0].name=b,syncers[0].config.target=dc-b:12382")
	nodes := r.check(`(12380 +- .*ok\n.*){3}`, "redis-cli")
	await(t, `^zankv-node-\d.zankv-node.db.svc.cluster.local\n16379\n`,
		"redis-cli", "-h", nodes[0].address, "-p", "26379", "sentinel", "get-master-addr-by-name", "default")

	other := &container{hostname: "dc-b", names: []string{"dc-b"},
		volumes: []string{r.volume(nil) + ":/var/lib/zankv"},
		command: strings.Fields("zankv local --cluster-id dc-b --nodes 1 --replicas 1 --partitions 1 " +
			"--host 0.0.0.0 --advertise dc-b --data-dir /var/lib/zankv/local")}
	syncer := r.pod(r.object("Deployment", "zankv-sync-b"), "zankv-sync-b", "")
	r.create(other, syncer.container)
	r.start(other, syncer.container)
	await(t, "^hello\n", "redis-cli", "-h", other.address, "-p", "16379", "get", "greeting")
}

// TestChartWithTLS takes its certificates, secrets and values from containers.md.
func TestChartWithTLS(t *testing.T) {
	e := withImage(t)
	if e == nil {
		return
	}
	r := &release{engine: e, secrets: map[string]map[string]string{}, zones: []string{"a", "b", "c"}}
	sh := newShell(t, nil)
	sh.run(fmt.Sprintf(`zankv() { env %s podman run --rm --network=none --user=0 -v "$PWD:/here" -w /here %s zankv "$@"; }`,
		"CONTAINERS_CONF="+os.Getenv("CONTAINERS_CONF")+" CONTAINERS_STORAGE_CONF="+os.Getenv("CONTAINERS_STORAGE_CONF"), image))
	// These functions print what the page asks of the two programs.
	sh.run(`kubectl() { echo "kubectl $*"; }; helm() { echo "helm $*"; }`)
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
// under new addresses. Then it replaces a member of etcd and makes a backup. It returns the data nodes.
func (r *release) check(nodeList string, client ...string) []pod {
	t := r.t
	etcd, nodes, drivers := r.pods("zankv-etcd"), r.pods("zankv-node"), r.pods("zankv-driver")
	redis := func(p pod, reply string, command ...string) {
		t.Helper()
		await(t, "^"+reply+"\n", slices.Concat(client, []string{"-h", p.address, "-p", "16379"}, command)...)
	}
	setUp := func() { r.runJob("Job", "zankv-setup") }

	r.run(etcd[0], nodes[0], drivers[0])
	r.waiting(etcd[0])
	r.waiting(drivers[0])
	nodes[0].probe(t, nodes[0].spec.Startup, "503") // it waits for its id from etcd
	r.run(slices.Concat(etcd[1:], nodes[1:], drivers[1:])...)
	r.ready(slices.Concat(etcd, nodes, drivers)...) // helm --wait runs the job only then
	setUp()
	redis(nodes[0], "OK", "set", "greeting", "hello")
	redis(nodes[2], "hello", "get", "greeting")
	r.awaitGreeting(drivers[0].container, "--nodes", nodes[1].names[0]+":12382")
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
	health := r.inside(drivers[0].container, "placedriver", "ctl", "health")
	await(t, "3 of 3 data nodes", health...)
	await(t, `"rack": "under-zankv-node-2"`, append(health, "--json")...)

	// etcd and the drivers keep running, and have resolved the nodes' old addresses.
	for _, p := range nodes {
		p.off()
		r.create(p.container)
	}
	r.run(nodes...)
	r.ready(nodes...)
	redis(nodes[2], "hello", "get", "greeting")
	await(t, "3 of 3 data nodes", health...)

	r.replaceMember(etcd[2], drivers[0])
	r.runJob("CronJob", "zankv-backup-default")
	return nodes
}

func (r *release) runJob(kind, name string) {
	job := r.pod(r.object(kind, name), name, "")
	r.create(job.container)
	r.run(job)
	r.finish(job.container)
}

// replaceMember gives a member of etcd an empty volume, and follows containers.md.
func (r *release) replaceMember(lost, driver pod) {
	t := r.t
	health := r.inside(driver.container, "sh", "-c", "placedriver ctl health; echo exit $?")
	lost.off()
	await(t, `(?s)etcd-member-down.*exit 1`, health...)
	await(t, "--initial-cluster-state existing", r.inside(driver.container, "zankv", "etcd", "replace",
		"--config", "/etc/zankv/config/placedriver.json", lost.hostname)...)
	r.object("ConfigMap", "zankv-etcd").Data["state"] = "existing"
	fresh := r.pod(r.object("StatefulSet", "zankv-etcd"), lost.hostname, "")
	fresh.names, lost.names, fresh.restart = lost.names, nil, true // it exits until its peers find its name
	r.create(fresh.container)
	r.run(fresh)
	r.ready(fresh)
	await(t, `exit 0`, health...)
}
