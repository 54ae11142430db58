//go:build containers

package install

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
)

// apiPort is free, because the test has a network of its own.
const apiPort = "6443"

// controlPlane is Kubernetes without kubelets: a real API server, controller manager and scheduler.
type controlPlane struct {
	t          *testing.T
	dir, token string
}

// fields is a JSON object.
type fields = map[string]any

func newControlPlane(t *testing.T) *controlPlane {
	k := &controlPlane{t: t, dir: t.TempDir(), token: rand.Text()}
	etcd, err := etcdserver.Start(t.Context(), etcdserver.Options{DataDir: k.file("etcd")})
	must(t, err)
	t.Cleanup(etcd.Close)
	run(t, "openssl", "genrsa", "-out", k.file("accounts.key"), "2048")
	must(t, os.WriteFile(k.file("tokens"), []byte(k.token+",test,1,system:masters\n"), 0o600))
	config, err := json.Marshal(fields{
		"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"contexts": []fields{{"name": "c", "context": fields{"cluster": "c", "user": "c"}}},
		"users":    []fields{{"name": "c", "user": fields{"token": k.token}}},
		"clusters": []fields{{"name": "c", "cluster": fields{
			"server": "https://127.0.0.1:" + apiPort, "certificate-authority": k.file("apiserver.crt"),
		}}},
	})
	must(t, err)
	must(t, os.WriteFile(k.file("config"), config, 0o600))

	k.start("kube-apiserver", "--etcd-servers=http://"+etcd.Endpoint(), "--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--secure-port="+apiPort,
		"--cert-dir="+k.dir, "--token-auth-file="+k.file("tokens"), "--authorization-mode=RBAC",
		"--service-account-key-file="+k.file("accounts.key"), "--service-account-issuer=https://localhost",
		"--service-account-signing-key-file="+k.file("accounts.key"), "--service-cluster-ip-range=10.96.0.0/24",
		"--disable-admission-plugins=TaintNodesByCondition")
	testkit.Await(t, "the API server", func() error { return k.try(http.MethodGet, "/readyz", nil, nil) })
	common := []string{"--kubeconfig=" + k.file("config"), "--leader-elect=false", "--secure-port=0"}
	k.start("kube-scheduler", common...)
	k.start("kube-controller-manager", append(common,
		"--controllers=statefulset,persistentvolume-binder,disruption,job,garbagecollector")...)
	for i := range 24 {
		k.do(http.MethodPost, "/api/v1/persistentvolumes", fields{
			"metadata": fields{"name": fmt.Sprint("volume-", i)},
			"spec": fields{
				"capacity": fields{"storage": "20Gi"}, "accessModes": []string{"ReadWriteOnce"},
				"hostPath": fields{"path": "/unused"},
			},
		}, nil)
	}
	return k
}

func (k *controlPlane) file(name string) string { return filepath.Join(k.dir, name) }

func (k *controlPlane) start(program string, args ...string) {
	p := processes.New(program, k.file(program+".log"), program, args...)
	must(k.t, p.Start())
	k.t.Cleanup(p.Kill)
}

// try sends a request to the API server. body and answer may be nil.
func (k *controlPlane) try(method, path string, body, answer any) error {
	authority, err := os.ReadFile(k.file("apiserver.crt"))
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	req, err := http.NewRequestWithContext(k.t.Context(), method, "https://127.0.0.1:"+apiPort+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+k.token)
	if req.Header.Set("Content-Type", "application/json"); method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	switch {
	case err != nil || resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s: %w", method, path, resp.Status, text, err)
	case answer == nil:
		return nil
	}
	return json.Unmarshal(text, answer)
}

func (k *controlPlane) do(method, path string, body, answer any) {
	k.t.Helper()
	must(k.t, k.try(method, path, body, answer))
}

// addMachine adds a node of Kubernetes. taint may be "".
func (k *controlPlane) addMachine(name, taint string) {
	size, spec := fields{"cpu": "32", "memory": "128Gi", "pods": "100"}, fields{}
	if taint != "" {
		spec["taints"] = []fields{{"key": taint, "effect": "NoSchedule"}}
	}
	k.do(http.MethodPost, "/api/v1/nodes", fields{
		"metadata": fields{"name": name, "labels": fields{"kubernetes.io/hostname": name}}, "spec": spec,
		"status": fields{"capacity": size, "allocatable": size},
	}, nil)
}

// addNamespace adds a namespace of Kubernetes that admits only pods without privileges.
func (k *controlPlane) addNamespace(name string) {
	labels := fields{"pod-security.kubernetes.io/enforce": "restricted"}
	k.do(http.MethodPost, "/api/v1/namespaces", fields{"metadata": fields{"name": name, "labels": labels}}, nil)
}

// upgrade returns the command that installs or upgrades the release zankv.
func (k *controlPlane) upgrade(chart, namespace string, options ...string) []string {
	return append([]string{
		"helm", "upgrade", "--install", "zankv", chart, "--kubeconfig", k.file("config"), "--namespace", namespace,
		"--set=allow=all",
	}, options...)
}

// livePod is what the check reads of a pod in the API server.
type livePod struct {
	Metadata struct {
		Name, UID         string
		DeletionTimestamp string
		Labels            map[string]string
	}
	Spec struct {
		NodeName, ServiceAccountName string
		Containers                   []struct {
			Name      string
			Command   []string
			Resources struct{ Requests map[string]string }
		}
	}
	Status struct {
		Conditions []struct{ Type, Status, Reason string }
	}
}

func (p *livePod) component() string { return p.Metadata.Labels["app.kubernetes.io/component"] }

// has reports whether the pod has a condition, given as TYPE=STATUS.
func (p *livePod) has(condition string) bool {
	return strings.Contains(fmt.Sprint(p.Status.Conditions), "{"+strings.Replace(condition, "=", " ", 1)+" ")
}

func (k *controlPlane) pods(namespace string) ([]livePod, error) {
	var list struct{ Items []livePod }
	err := k.try(http.MethodGet, "/api/v1/namespaces/"+namespace+"/pods", nil, &list)
	return list.Items, err
}
