package rollout

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
)

const (
	answerWithin = 20 * time.Second
	maxAnswer    = 4 << 20
)

// API is the Kubernetes API, as a pod reaches it with its service account.
type API struct {
	http                       *http.Client
	server, namespace, account string
}

// Connect reads the directory of a pod's service account, and the variables that name the API server.
func Connect(account string) (*API, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST isn't set: run the command in a pod")
	}
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(filepath.Join(account, "ca.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority) // without one, each request says so
	secure := tls.Dialer{Config: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	client := direct.HTTP(1, func(ctx context.Context, address string) (net.Conn, error) {
		return secure.DialContext(ctx, "tcp", address)
	})
	client.Timeout = answerWithin
	return &API{
		http:   client,
		server: "http://" + net.JoinHostPort(host, port), namespace: strings.TrimSpace(string(namespace)), account: account,
	}, nil
}

func (a *API) pod(name string) string { return "/api/v1/namespaces/" + a.namespace + "/pods/" + name }

func (a *API) statefulSet(name string) string {
	return "/apis/apps/v1/namespaces/" + a.namespace + "/statefulsets/" + name
}

// refusal is an answer of the API with an error.
type refusal struct {
	request string
	status  int
	Message string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("Kubernetes answers %s with %d %s: %s", r.request, r.status, http.StatusText(r.status), r.Message)
}

// call sends a request. body and answer may be nil.
func (a *API) call(ctx context.Context, method, path string, body, answer any) error {
	token, err := os.ReadFile(filepath.Join(a.account, "token")) // the kubelet renews it
	if err != nil {
		return err
	}
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, a.server+path, &content)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/json")
	resp, err := a.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	in := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer))
	if resp.StatusCode >= http.StatusMultipleChoices {
		r := &refusal{request: method + " " + path, status: resp.StatusCode}
		_ = in.Decode(r) // the status is enough
		return r
	}
	if answer == nil {
		return nil
	}
	return in.Decode(answer)
}
