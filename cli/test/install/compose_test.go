//go:build containers

package install

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// project is a Compose file whose services run.
type project struct {
	*engine
	name    string
	compose []string
}

// up starts a Compose file. Docker's own Compose talks to podman's API.
func (e *engine) up(name, file string) *project {
	const socket = "unix:///run/podman.sock"
	api := processes.New("podman", filepath.Join(e.t.TempDir(), "log"), "podman", "system", "service", "--time=0", socket)
	must(e.t, api.Start())
	e.t.Cleanup(api.Kill)
	p := &project{e, name, []string{"env", "DOCKER_HOST=" + socket,
		"docker-compose", "-f", source(e.t, "deployments/docker/"+file)}}
	await(e.t, "", append(p.compose, "ps")...)
	p.do("up", "-d", "--pull=never")
	want(e.t, run(e.t, "podman", "ps", "--format={{.Ports}}"), `\A((127\.0\.0\.1:\S+)?\n)+\z`)
	return p
}

func (p *project) do(args ...string) { run(p.t, slices.Concat(p.compose, args)...) }

func (p *project) service(name string) *container { return &container{id: p.name + "-" + name + "-1"} }

// redis waits for a reply at a published port.
func (p *project) redis(port, reply string, command ...string) {
	p.t.Helper()
	await(p.t, "^"+reply+"\n", append([]string{"redis-cli", "-p", port}, command...)...)
}

func TestComposeOneDataCentre(t *testing.T) {
	e := withImage(t)
	if e == nil {
		return
	}
	p := e.up("zankv", "compose.yaml")
	began := time.Now()
	p.redis("16379", "OK", "set", "greeting", "hello")
	t.Logf("the first write came %.1f s after the start", time.Since(began).Seconds())
	p.do("down")
	p.do("up", "-d", "--pull=never")
	p.finish(p.service("dc-a-setup"))
	p.redis("16399", "hello", "get", "greeting")
	p.awaitGreeting(p.service("dc-a-node2"))
	await(t, "", "podman", "healthcheck", "run", p.service("dc-a-node1").id)
	await(t, "3 of 3 data nodes", p.inside(p.service("dc-a-driver"), "placedriver", "ctl", "health")...)
}

func TestComposeTwoDataCentres(t *testing.T) {
	jars, err := processes.KafkaJars()
	must(t, err)
	kafka := regexp.MustCompile(`apache/kafka:\S+`).FindString(read(t, source(t, "deployments/docker/two-dcs.yaml")))
	buildImage(t, "docker.io/"+kafka, "cli/test/install/testdata/kafka.Dockerfile", jars)
	e := withImage(t)
	if e == nil {
		return
	}
	p := e.up("zankv-two-dcs", "two-dcs.yaml")
	p.redis("16379", "OK", "set", "greeting", "hello")
	p.redis("26379", "hello", "get", "greeting")
	p.redis("26389", "OK", "set", "from-b", "world")
	p.redis("16389", "world", "get", "from-b")
	p.awaitGreeting(p.service("dc-b-node1"))
	await(t, `dc-a +dc-b +default +running .* kafka:dc-a`,
		p.inside(p.service("dc-b-consumer"), "zankv-repair", "status", "--clusters", "dc-b-node1:12382")...)
}
