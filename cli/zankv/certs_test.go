package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/secure"
)

// certsDir is a directory for zankv certs.
type certsDir struct {
	*testing.T
	path string
}

// run runs the command, and wants a text in its output or its error.
func (d certsDir) run(want, options string) {
	d.Helper()
	var out strings.Builder
	a := app()
	a.Writer = &out
	err := a.Run(append([]string{"zankv", "certs", "--dir", d.path}, strings.Fields(options)...))
	if got := strings.ReplaceAll(fmt.Sprint(out.String(), err), d.path, "DIR"); !strings.Contains(got, want) {
		d.Fatalf("%s: got %s\nwant %q", options, got, want)
	}
}

func (d certsDir) read(name string) string {
	d.Helper()
	b, err := os.ReadFile(filepath.Join(d.path, name))
	if err != nil {
		d.Fatal(err)
	}
	return string(b)
}

// accepts reports whether the authorities in a text accept a holder's certificate.
func (d certsDir) accepts(authorities, holder string) bool {
	ca, base := filepath.Join(d.TempDir(), "ca"), filepath.Join(d.path, holder)
	if err := os.WriteFile(ca, []byte(authorities), 0o600); err != nil {
		d.Fatal(err)
	}
	_, err := secure.Load(secure.Files{CA: ca, Cert: base + ".crt", Key: base + ".key"})
	return err == nil
}

func TestCertsAddsAndRenews(t *testing.T) {
	d := certsDir{t, filepath.Join(t.TempDir(), "tls")}
	d.run("name the cluster", "--hosts db1")
	d.run("without a port", "--cluster-id a --hosts db1:12382")
	d.run("want a name", "--cluster-id a --operators ../x")
	d.run(`"tls_key_file": "DIR/node-db1.key"`, "--cluster-id a --hosts db1+10.0.0.1,db2")
	ca, key, other := d.read("ca.crt"), d.read("node-db1.key"), d.read("node-db2.key")
	d.run("is for cluster a, not b", "--cluster-id b")
	d.run("kept DIR/node-db1.crt", "--hosts db1,db3 --operators alice --syncers db3")
	d.run("made DIR/node-any.db.example.crt", "--hosts *.db.example")
	d.run("kept DIR/node-any.db.example.crt", "--hosts *.db.example+pod-7.db.example")
	d.run("want a host name", "--hosts db.*.example")
	d.run("isn't valid for 10.0.0.2", "--hosts db1+10.0.0.2")
	if d.read("node-db1.key") != key {
		t.Error("a key was replaced without --renew")
	}
	d.run("replaced DIR/node-db1.crt and its key", "--hosts db1 --renew")
	d.run("kept DIR/node-db1.crt", "--hosts db1+10.0.0.1")
	if d.read("node-db1.key") == key || d.read("node-db2.key") != other {
		t.Error("--renew must replace the named key, and no other")
	}
	d.run("replaced DIR/syncer-db3.crt", "--renew")
	for _, holder := range []string{"node-db1", "node-db3", "operator", "operator-alice", "syncer", "syncer-db3"} {
		if !d.accepts(ca, holder) {
			t.Errorf("the first authority refuses %s", holder)
		}
	}
	files, _ := fs.Glob(os.DirFS(d.path), "*")
	for _, name := range files {
		info, err := os.Stat(filepath.Join(d.path, name))
		if err != nil || strings.Contains(d.read(name), "PRIVATE") != (info.Mode() == 0o600) {
			t.Errorf("%s: %v, %v: want mode 0600 for keys, and only for them", name, info.Mode(), err)
		}
	}
	for name, want := range map[string]string{"node-db2.crt": "lacks its certificate", "authority.pem": "bring it back"} {
		path := filepath.Join(d.path, name)
		if err := os.Rename(path, path+"~"); err != nil {
			t.Fatal(err)
		}
		d.run(want, "--cluster-id a --hosts db2")
		if err := os.Rename(path+"~", path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCertsChangesTheAuthority(t *testing.T) {
	a, b := certsDir{t, t.TempDir()}, certsDir{t, t.TempDir()}
	a.run("made", "--cluster-id a --hosts db1")
	trust := "--trust " + filepath.Join(a.path, "authority.crt")
	b.run("trusts cluster a", "--cluster-id b "+trust)
	a.run("only the authorities of one other cluster", "--trust "+filepath.Join(b.path, "ca.crt"))
	first, before := a.read("ca.crt"), b.read("ca.crt")

	a.run("begin with the step add", "--change-authority switch")
	a.run("Then do the step switch", "--change-authority add")
	both := a.read("ca.crt")
	a.run("do the step switch first", "--change-authority drop")
	a.run("made", "--hosts db2")
	if !a.accepts(first, "node-db2") {
		t.Error("the new authority signs before all trust it")
	}
	a.run("replaced DIR/node-db2.crt", "--change-authority switch")
	a.run("Then do the step drop", "--change-authority switch")
	if !a.accepts(both, "node-db1") || a.accepts(first, "node-db1") || a.accepts(before, "operator") {
		t.Error("after the switch, the certificates must be the new authority's")
	}
	a.run("isn't complete", "--change-authority add")
	a.run("is deleted", "--change-authority drop")
	b.run("trusts cluster a", trust)
	for _, d := range []certsDir{a, b} {
		if ca := d.read("ca.crt"); strings.Contains(ca, first) || !a.accepts(ca, "syncer") {
			t.Errorf("%s must trust the new authority alone", d.path)
		}
	}
}
