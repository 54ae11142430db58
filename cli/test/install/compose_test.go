//go:build containers

package install

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// service is what the check reads of `docker-compose config`.
type service struct {
	Image, Hostname, Restart string
	Command                  []string
	Environment              map[string]string
	Networks                 map[string]any
	DependsOn                map[string]any `json:"depends_on"`
	Volumes                  []struct{ Source, Target string }
	Healthcheck              struct{ Test []string }
	Ports                    []struct {
		HostIP    string `json:"host_ip"`
		Published string
		Target    int
	}
}

// project is a Compose file whose services run.
type project struct {
	*engine
	services map[string]*container
	ports    map[string][]string // for each published port, redis-cli's options for the port behind it
}

// up starts the services of a Compose file, and waits until they are healthy.
func up(t *testing.T, file string) *project {
	var config struct{ Services map[string]service }
	text := run(t, "docker-compose", "-f", source(t, "deployments/docker/"+file), "config", "--format", "json")
	must(t, json.Unmarshal([]byte(strings.ReplaceAll(text, "$$", "$")), &config))
	p := &project{engine: newEngine(t), services: map[string]*container{}, ports: map[string][]string{}}
	for name, s := range config.Services {
		p.add(name, s)
	}
	for name, s := range config.Services {
		if strings.HasPrefix(s.Image, "apache/kafka:") {
			p.startKafka(p.services[name], s)
		} else if s.DependsOn == nil {
			p.start(p.services[name])
		}
	}
	for name, s := range config.Services {
		if s.Restart == "" {
			p.finish(p.services[name])
		}
	}
	for name, s := range config.Services {
		if c := p.services[name]; s.DependsOn != nil {
			p.start(c)
		} else if s.Healthcheck.Test != nil {
			await(t, "", p.inside(c, s.Healthcheck.Test[1:]...)...)
		}
	}
	return p
}

func (p *project) add(name string, s service) {
	c := &container{
		hostname: cmp.Or(s.Hostname, "f00dfeedc0de"), names: []string{name},
		networks: slices.Collect(maps.Keys(s.Networks)),
		command:  s.Command, env: environment(s.Environment), restart: s.Restart != "",
	}
	for _, v := range s.Volumes {
		c.volumes = append(c.volumes, p.volume(nil)+":"+v.Target)
	}
	p.create(c)
	p.services[name] = c
	for _, port := range s.Ports {
		if port.HostIP != "127.0.0.1" || p.ports[port.Published] != nil {
			p.t.Errorf("%s publishes %+v: want a port of its own, on loopback", name, port)
		}
		p.ports[port.Published] = []string{"-h", c.address, "-p", strconv.Itoa(port.Target)}
	}
}

// startKafka runs the broker of deployments/kafka with the settings that Kafka's image makes of its
// variables.
func (p *project) startKafka(c *container, s service) {
	dir, settings := p.t.TempDir(), ""
	for name, value := range s.Environment {
		if key := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "KAFKA_"), "_", ".")); key != "log.dirs" {
			settings += key + "=" + value + "\n"
		}
	}
	must(p.t, os.WriteFile(filepath.Join(dir, "settings"), []byte(settings), 0o600))
	p.spawn(c, []string{
		"nsenter", "--target", c.pid, "--net", "--uts", "--pid",
		"env", "JAVA_TOOL_OPTIONS=-XX:-UsePerfData -Djdk.net.hosts.file=" + filepath.Join(c.root, "etc/hosts"),
		source(p.t, "deployments/kafka/broker.sh"), "--dir", dir, "--properties", filepath.Join(dir, "settings"),
		"--lifetime", "short",
	})
}

// redis waits for a reply at a published port.
func (p *project) redis(port, reply string, command ...string) {
	p.t.Helper()
	await(p.t, "^"+reply+"\n", slices.Concat([]string{"redis-cli"}, p.ports[port], command)...)
}

func TestComposeOneDataCentre(t *testing.T) {
	if !apart(t) {
		return
	}
	p := up(t, "compose.yaml")
	p.redis("16379", "OK", "set", "greeting", "hello")
	p.redis("16399", "hello", "get", "greeting")
	await(t, "3 of 3 data nodes", p.inside(p.services["dc-a-driver"], "placedriver", "ctl", "health")...)
	// Each `up` runs it again.
	p.start(p.services["dc-a-setup"])
	p.finish(p.services["dc-a-setup"])
}

func TestComposeTwoDataCentres(t *testing.T) {
	if !apart(t) {
		return
	}
	p := up(t, "two-dcs.yaml")
	p.redis("16379", "OK", "set", "from-a", "hello")
	p.redis("26379", "hello", "get", "from-a")
	p.redis("26389", "OK", "set", "from-b", "world")
	p.redis("16389", "world", "get", "from-b")
	await(t, `dc-a +dc-b +default +running .* kafka:dc-a`,
		p.inside(p.services["dc-b-consumer"], "zankv-repair", "status", "--clusters", "dc-b-node1:12382")...)
}
