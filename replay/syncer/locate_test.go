package syncer

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// An address may be that of a placement driver, which names the nodes, or of a node's gRPC port.
func TestLocate(t *testing.T) {
	node := newSide(t, "dc-a", "default").address
	serve := func(status int, answer string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/datanodes" {
				t.Errorf("it asks for %s", r.URL.Path)
			}
			w.WriteHeader(status)
			fmt.Fprint(w, answer)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	port, err := freeport.Range(1)
	if err != nil {
		t.Fatal(err)
	}
	dead := "127.0.0.1:" + strconv.Itoa(port)
	driver := serve(200, `{"nodes":[{"broadcast_address":"10.0.0.1","grpc_port":"12382"},{"broadcast_address":"fd00::1","grpc_port":"12383"}]}`)
	for _, test := range []struct {
		given, want []string
		problem     string
	}{
		{given: []string{node}, want: []string{node}},
		{given: []string{driver}, want: []string{"10.0.0.1:12382", "[fd00::1]:12383"}},
		{given: []string{dead, driver}, want: []string{"10.0.0.1:12382", "[fd00::1]:12383"}},
		{given: []string{dead, node}, want: []string{dead, node}}, // it may outlive the other
		{given: []string{dead}, problem: "refused"},
		{given: []string{serve(200, `{"nodes":[]}`)}, problem: "no data node"},
		{given: []string{serve(404, `{"message":"no"}`)}, problem: "something else"},
		{given: []string{serve(200, `<html>`)}, problem: "something else"},
	} {
		got, err := Locate(t.Context(), test.given, nil)
		if !slices.Equal(got, test.want) || (err == nil) != (test.problem == "") || err != nil && !strings.Contains(err.Error(), test.problem) {
			t.Errorf("%v: got %v, %v; want %v, %q", test.given, got, err, test.want, test.problem)
		}
	}
}

// A Target that was looked up fits a definition if they share a node.
func TestAnyTarget(t *testing.T) {
	a, b := newSide(t, "dc-a", "default"), newSide(t, "dc-b", "default")
	mustOpen(t, a, b, nil)
	mustOpen(t, a, b, func(o *Options) { o.AnyTarget, o.Target = true, append(o.Target, "127.0.0.1:1") })
	if g := a.registry.View().Feeds[ChangefeedID("default", "dc-b")].Spec.Generation; g != 1 {
		t.Errorf("the definition was changed: generation %d", g)
	}
}
