package app

import (
	"regexp"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/placedriver"
)

func TestTLSWithoutCertificates(t *testing.T) {
	t.Setenv("ZANKV_DRIVERS", startLocal(t, 1).DriverAddress())
	for _, step := range []struct {
		line   string
		code   int
		prints string
	}{
		{"tls", 0, `(?s)^TLS for clients: accept\nTLS for nodes: accept\n.*driver .* has no certificate: all its`},
		{"tls require --nodes", 6, `(?s)--force.*node .* no certificate, and would stop`},
		{"tls accept --clients --json", 0, `"changed": \d+`},
		{"tls off", 2, `want accept`},
	} {
		code, stdout, stderr := run(t, "placedriver ctl "+step.line)
		if code != step.code || !regexp.MustCompile(step.prints).MatchString(stdout+stderr) {
			t.Errorf("%s: exit code %d, want %d:\n%s%s", step.line, code, step.code, stdout, stderr)
		}
	}
}

func TestDescribeTLS(t *testing.T) {
	at, modes := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC), secure.Modes{Clients: secure.Accept, Nodes: secure.Prefer}
	got := describeTLS(&placedriver.TLSState{Modes: modes, Processes: []placedriver.TLSProcess{
		{Name: "node 1", Address: "h1:12380", Report: secure.Report{
			Modes:       modes,
			Certificate: &secure.Certificate{Name: "h1", Expires: at, Authority: "0123456789", Trusted: []string{"0123456789"}},
			Plain: []secure.PlainClient{
				{Address: "10.0.0.7", Name: "shop", Kind: secure.Redis, Port: "16379", Open: 2},
				{Address: "10.0.0.8", Kind: secure.HTTP, Port: "12380", Last: at},
			},
		}},
		{Name: "node 2", Address: "h2:12380", Unknown: "it is down"},
	}})
	for _, line := range []string{
		`node 1 +h1:12380 +accept +prefer +h1 +2030-01-02T03:04:05Z +01234567 +01234567`, `node 2 +h2:12380 +\? +\? .*`,
		`10.0.0.7 +shop +node 1 +redis 16379 +2 +now`, `10.0.0.8 +\S+ +node 1 +http 12380 +0 +2030-01-02T03:04:05Z`,
	} {
		if !regexp.MustCompile(`(?m)^` + line + `$`).MatchString(got) {
			t.Errorf("no line %s in\n%s", line, got)
		}
	}
}
