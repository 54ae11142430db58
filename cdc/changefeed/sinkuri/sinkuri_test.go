package sinkuri_test

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// read asks for one option of each kind.
func read(t *testing.T, query string) (*sinkuri.Options, sinkuri.Secret) {
	t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	o := sinkuri.NewOptions("x", values)
	o.Int("n", 5, 1, 10)
	o.Bool("b")
	o.Duration("d", time.Second, time.Second, time.Minute)
	o.TLS(o.Bool("tls"))
	return o, o.Secret("password")
}

func TestOptions(t *testing.T) {
	for query, want := range map[string]string{
		"": "", "n=10&b=true&d=1m": "", "tls=true&ca=f&server-name=s": "", "password-file=f": "",
		"n=11": "from 1 to 10", "n=x": "from 1 to 10", "n=1&n=2": "2 times", "b=yes": "false or true", "d=2m": "from 1s to 1m0s",
		"ca=f": "encrypted", "tls=true&cert=f": "both", "password-file=f&password-env=e": "only one",
		"password=hunter2": `unknown option "password"`,
	} {
		o, _ := read(t, query)
		err := o.Err()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error shows a password: %v", err)
		}
	}
}

func TestSecret(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	t.Setenv("SINKURI_TEST", "from the environment")
	if err := os.WriteFile(file, []byte("from a file\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		"": "", "password-env=SINKURI_TEST": "from the environment", "password-file=" + file: "from a file",
		"password-env=SINKURI_NONE": "error", "password-file=/none": "error", "password-file=" + filepath.Dir(file): "error",
	} {
		_, secret := read(t, query)
		got, err := secret.Read()
		if (err != nil) != (want == "error") || err == nil && got != want || secret.Given() != (query != "") {
			t.Errorf("%s: %q, %v", query, got, err)
		}
	}
}

func TestTemplate(t *testing.T) {
	one := sinkuri.Names{Cluster: "dc-a", Namespace: "default", Changefeed: "f", Partitions: 1}
	many := sinkuri.Names{Cluster: "dc-a", Namespace: "default", Changefeed: "f", Partition: 3, Partitions: 8}
	for template, want := range map[sinkuri.Template][2]string{
		"orders":                               {"orders", "orders:3"},
		"{partition}/orders":                   {"0/orders", "3/orders"},
		"{cluster}.{namespace}.{changefeed}.x": {"dc-a.default.f.x", "dc-a.default.f.x:3"},
	} {
		if a, b := template.Fill(one, ":"), template.Fill(many, ":"); a != want[0] || b != want[1] || template.Validate() != nil {
			t.Errorf("%s: %s, %s", template, a, b)
		}
	}
	if sinkuri.Template("{node}").Validate() == nil {
		t.Error("an unknown placeholder is accepted")
	}
}
