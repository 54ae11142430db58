//go:build containers

package install

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"gopkg.in/yaml.v2"
)

// object is what the check reads of the Kubernetes objects that the chart renders.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas       int
		ServiceName    string `yaml:"serviceName"`
		Policy         string `yaml:"podManagementPolicy"`
		NotReady       bool   `yaml:"publishNotReadyAddresses"`
		MaxUnavailable int    `yaml:"maxUnavailable"`
		Template       struct{ Spec podSpec }
		Job            struct {
			Spec struct{ Template struct{ Spec podSpec } }
		} `yaml:"jobTemplate"`
		Claims []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
	}
}

type podSpec struct {
	Containers []containerSpec
	Spread     []struct {
		Key string `yaml:"topologyKey"`
	} `yaml:"topologySpreadConstraints"`
	Volumes []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    struct {
			Name string `yaml:"secretName"`
		}
	}
}

type containerSpec struct {
	Command  []string
	Env      []variable
	Security struct {
		ReadOnly bool `yaml:"readOnlyRootFilesystem"`
	} `yaml:"securityContext"`
	Startup   *probe `yaml:"startupProbe"`
	Readiness *probe `yaml:"readinessProbe"`
	Liveness  *probe `yaml:"livenessProbe"`
	Mounts    []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

type variable struct {
	Name, Value string
	From        struct {
		Field struct {
			Path string `yaml:"fieldPath"`
		} `yaml:"fieldRef"`
		Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
		Config struct{ Name, Key string } `yaml:"configMapKeyRef"`
	} `yaml:"valueFrom"`
}

type probe struct {
	Get struct{ Path, Port, Scheme string } `yaml:"httpGet"`
}

// release stands in for Kubernetes, for the release "zankv" in the Kubernetes namespace "db".
type release struct {
	*engine
	objects map[string]*object           // by KIND/NAME
	secrets map[string]map[string]string // the files of each
	zones   []string                     // the zone label of the pods 0, 1 and 2
}

type pod struct {
	*container
	spec containerSpec
}

// helm returns a helm command line for the chart. Each value is KEY=VALUE, or an option.
func helm(t *testing.T, command string, values ...string) []string {
	line := append(strings.Fields("helm "+command), source(t, "deployments/helm/zankv"), "--namespace", "db")
	for _, v := range values {
		if !strings.HasPrefix(v, "--") {
			v = "--set=" + v
		}
		line = append(line, v)
	}
	return line
}

func render(t *testing.T, values ...string) map[string]*object {
	run(t, helm(t, "lint --strict", values...)...)
	objects := map[string]*object{}
	decoder := yaml.NewDecoder(strings.NewReader(run(t, helm(t, "template zankv", values...)...)))
	for {
		o := new(object)
		err := decoder.Decode(o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must(t, err)
		objects[o.Kind+"/"+o.Metadata.Name] = o
	}
}

func (r *release) object(kind, name string) *object {
	o := r.objects[kind+"/"+name]
	if o == nil {
		r.t.Fatalf("the chart has no %s %s", kind, name)
	}
	return o
}

// pods creates the pods of a StatefulSet, and starts none.
func (r *release) pods(name string) (pods []pod) {
	set := r.object("StatefulSet", name)
	if set.Spec.Policy != "Parallel" || !r.object("Service", set.Spec.ServiceName).Spec.NotReady {
		r.t.Fatalf("the pods of %s would have to be ready before they could find each other", name)
	}
	if r.object("PodDisruptionBudget", name).Spec.MaxUnavailable != 1 {
		r.t.Errorf("%s: want a budget of one pod", name)
	}
	want(r.t, fmt.Sprint(set.Spec.Template.Spec.Spread), "topology.kubernetes.io/zone")
	for i := range set.Spec.Replicas {
		p := r.pod(set, fmt.Sprint(name, "-", i), r.zones[i])
		p.names = []string{p.hostname + "." + set.Spec.ServiceName + ".db.svc.cluster.local"}
		r.create(p.container)
		pods = append(pods, p)
	}
	return pods
}

// pod describes a pod of a StatefulSet, a Deployment or a job.
func (r *release) pod(owner *object, name, zone string) pod {
	spec := owner.Spec.Template.Spec
	if owner.Kind == "CronJob" {
		spec = owner.Spec.Job.Spec.Template.Spec
	}
	p := pod{&container{hostname: name, readOnly: spec.Containers[0].Security.ReadOnly}, spec.Containers[0]}
	about := map[string]string{
		"metadata.name": name, "metadata.labels['topology.kubernetes.io/zone']": zone, "spec.nodeName": "under-" + name,
	}
	var references []string
	for _, v := range p.spec.Env {
		value := v.Value + about[v.From.Field.Path] + r.secrets[v.From.Secret.Name][v.From.Secret.Key]
		if from := v.From.Config; from.Name != "" {
			value = r.object("ConfigMap", from.Name).Data[from.Key]
		}
		p.env, references = append(p.env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	for _, word := range p.spec.Command {
		p.command = append(p.command, strings.NewReplacer(references...).Replace(word))
	}
	dirs := map[string]string{}
	for _, claim := range owner.Spec.Claims {
		dirs[claim.Metadata.Name] = r.volume(nil)
	}
	for _, v := range spec.Volumes {
		files := r.secrets[v.Secret.Name]
		if v.ConfigMap.Name != "" {
			files = r.object("ConfigMap", v.ConfigMap.Name).Data
		}
		dirs[v.Name] = r.volume(files)
	}
	for _, m := range p.spec.Mounts {
		if dirs[m.Name] == "" {
			r.t.Fatalf("%s mounts %s, which is no volume", name, m.Name)
		}
		p.volumes = append(p.volumes, dirs[m.Name]+":"+m.Path)
	}
	return p
}

// probe waits until a probe gets a status that matches a pattern. Like the kubelet, it asks from
// outside the pod, has no certificate, and checks none.
func (p pod) probe(t *testing.T, which *probe, status string) {
	t.Helper()
	if which != nil {
		scheme := map[string]string{"": "http", "HTTP": "http", "HTTPS": "https"}[which.Get.Scheme]
		url := scheme + "://" + p.address + ":" + which.Get.Port + which.Get.Path
		await(t, "^"+status+"$", "sh", "-c",
			`curl -q -sk --noproxy '*' -m 3 -o /dev/null -w '%{http_code}' "$0" || true`, url)
	}
}

// run starts pods.
func (r *release) run(pods ...pod) {
	for _, p := range pods {
		r.start(p.container)
	}
}

// ready waits until all probes of some pods succeed.
func (r *release) ready(pods ...pod) {
	r.t.Helper()
	for _, p := range pods {
		for _, which := range []*probe{p.spec.Startup, p.spec.Readiness, p.spec.Liveness} {
			p.probe(r.t, which, "200")
		}
	}
}

// waiting waits until a pod is alive and not ready.
func (r *release) waiting(p pod) {
	r.t.Helper()
	p.probe(r.t, p.spec.Readiness, "(503|000)")
	p.probe(r.t, p.spec.Liveness, "200")
	p.probe(r.t, p.spec.Readiness, "(503|000)")
}
