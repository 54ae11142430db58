//go:build containers

package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// kubelet stands in for the kubelets of a namespace. It runs the real command of the rollout job. Of the other
// pods it only reports the state.
type kubelet struct {
	*controlPlane
	namespace string
	// sick reports whether a pod of a StatefulSet stays unready, and whether its container runs.
	sick func(*livePod) (sick, runs bool)

	seen    map[string]int // by a pod's UID: in how many steps
	rollout map[string]*processes.Process
}

func (k *controlPlane) kubelet(namespace string) *kubelet {
	return &kubelet{
		controlPlane: k, namespace: namespace, sick: func(*livePod) (bool, bool) { return false, true },
		seen: map[string]int{}, rollout: map[string]*processes.Process{},
	}
}

// startSteps is how long a pod takes to become ready: longer than the rollout job pauses.
const startSteps = 12

// until does the kubelets' work until done returns nil. It gives done the pods that are ready, by component.
func (k *kubelet) until(what string, done func(ready map[string][]livePod) error) {
	k.t.Helper()
	pace := time.NewTicker(250 * time.Millisecond)
	defer pace.Stop()
	testkit.Await(k.t, what, func() error {
		<-pace.C
		pods, err := k.pods(k.namespace)
		must(k.t, err)
		ready := map[string][]livePod{}
		for _, p := range pods {
			if k.step(&p); p.has("Ready=True") && p.Metadata.DeletionTimestamp == "" {
				ready[p.component()] = append(ready[p.component()], p)
			}
		}
		return done(ready)
	})
}

// step moves a pod on. A request fails if the pod has just been deleted, and the next step sees that.
func (k *kubelet) step(p *livePod) {
	path, uid := "/api/v1/namespaces/"+k.namespace+"/pods/"+p.Metadata.Name, p.Metadata.UID
	report := func(status fields) {
		_ = k.try(http.MethodPatch, path+"/status", fields{"metadata": fields{"uid": uid}, "status": status}, nil)
	}
	switch k.seen[uid]++; {
	case p.Metadata.DeletionTimestamp != "":
		if job := k.rollout[uid]; job != nil {
			job.Kill()
		}
		_ = k.try(http.MethodDelete, path, fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": uid}}, nil)
	case p.Spec.NodeName == "":
	case p.component() == "rollout" && k.rollout[uid] == nil:
		k.rollout[uid] = k.runRollout(p)
	case p.component() == "rollout" && k.rollout[uid].Alive() == nil:
	case p.component() == "rollout", p.component() == "setup":
		report(fields{"phase": "Succeeded"})
	default:
		sick, runs := k.sick(p)
		state := map[bool]fields{true: {"running": fields{}}, false: {"waiting": fields{"reason": "CrashLoopBackOff"}}}
		ready := map[bool]string{true: "True", false: "False"}[!sick && k.seen[uid] > startSteps]
		report(fields{
			"phase": "Running", "conditions": []fields{{"type": "Ready", "status": ready}},
			"containerStatuses": []fields{{"name": p.Spec.Containers[0].Name, "state": state[runs]}},
		})
	}
}

// runRollout starts the job's command with the token of its service account.
func (k *kubelet) runRollout(p *livePod) *processes.Process {
	var token struct{ Status struct{ Token string } }
	k.do(http.MethodPost, fmt.Sprintf("/api/v1/namespaces/%s/serviceaccounts/%s/token", k.namespace,
		p.Spec.ServiceAccountName), fields{}, &token)
	account := k.t.TempDir()
	for name, content := range map[string]string{
		"token": token.Status.Token, "namespace": k.namespace, "ca.crt": read(k.t, k.file("apiserver.crt")),
	} {
		must(k.t, os.WriteFile(account+"/"+name, []byte(content), 0o600))
	}
	built, err := processes.Build(false)
	must(k.t, err)
	line := slices.Concat([]string{"KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT=" + apiPort,
		"ZANKV_DRIVERS=" + k.driver(), built.Driver}, p.Spec.Containers[0].Command[1:])
	line = slices.Insert(line, len(line)-1, "--account", account)
	job := processes.New("rollout", account+"/log", "env", line...)
	must(k.t, job.Start())
	k.t.Cleanup(func() {
		if job.Kill(); k.t.Failed() {
			k.t.Log(job.LogTail())
		}
	})
	return job
}

// driver stands in for a placement driver, because no data node runs. It calls every node safe to stop.
func (k *kubelet) driver() string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"safe": true, "nodes": [{"live": true, "address": "zankv-node-0.db"},
			{"live": true, "address": "zankv-node-1.db"}, {"live": true, "address": "zankv-node-2.db"}]}`)
	}))
	k.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// said reports whether a rollout job that still runs has printed a text.
func (k *kubelet) said(text string) bool {
	for _, job := range k.rollout {
		if out, _ := job.Output(); job.Alive() == nil && strings.Contains(out, text) {
			return true
		}
	}
	return false
}
