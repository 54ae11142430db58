package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// postgres is an empty PostgreSQL server on a free port.
type postgres struct{ addr, port string }

const databaseUser = "zankv"

// startPostgres starts a server that ends with the test.
func startPostgres(t *testing.T) *postgres {
	t.Helper()
	programs, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(programs) == 0 {
		t.Fatal("PostgreSQL isn't installed: `make deps-test` does it")
	}
	bin := programs[len(programs)-1]
	dir, err := os.MkdirTemp("", "zankv-postgres") // not t.TempDir, which only this user can enter
	must(t, "a folder", err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	as := asOrdinaryUser(t, dir)
	data := filepath.Join(dir, "data")
	succeeds(t, as[0], slices.Concat(as[1:], []string{filepath.Join(bin, "initdb"), "-D", data, "-U", databaseUser, "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync"})...)
	ports, err := freeport.Find(1)
	must(t, "a port", err)
	db := &postgres{addr: "127.0.0.1:" + strconv.Itoa(ports[0]), port: strconv.Itoa(ports[0])}
	p := processes.New("postgres", filepath.Join(t.TempDir(), "log"), filepath.Join(bin, "postgres"), "-D", data, "-p", db.port, "-k", "", "-c", "listen_addresses=127.0.0.1", "-c", "fsync=off")
	p.Wrapper = as
	must(t, "PostgreSQL", p.Start())
	t.Cleanup(func() {
		p.Signal(syscall.SIGQUIT) // ends its processes too
		_ = p.Wait(context.Background())
	})
	showLogs(t, p.LogTail)
	testkit.Await(t, "PostgreSQL", func() error {
		_, err := db.query(t.Context(), "select 1")
		return err
	})
	return db
}

// asOrdinaryUser returns the words before a command line that runs in dir, which must be empty.
// PostgreSQL refuses to run as root.
func asOrdinaryUser(t *testing.T, dir string) []string {
	t.Helper()
	line := []string{"env", "--chdir=" + dir}
	if os.Geteuid() == 0 {
		const nobody = 65534
		must(t, "a folder", os.Chown(dir, nobody, nobody))
		line = append(line, "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL")
	}
	return line
}

func (p *postgres) query(ctx context.Context, sql string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "psql", "-X", "-A", "-t", "-h", "127.0.0.1", "-p", p.port, "-U", databaseUser, "-d", "postgres", "-c", sql)
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("psql: %w: %s", err, exit.Stderr)
	}
	return out, err
}

// table returns the content that a sink wrote into a table.
func (p *postgres) table(ctx context.Context, name string) (contents, error) {
	out, err := p.query(ctx, "select row_to_json(t) from "+name+" t")
	if err != nil {
		return nil, err
	}
	rows := map[string][]byte{}
	for line := range bytes.Lines(out) {
		rows[strconv.Itoa(len(rows))] = line
	}
	return contentsOf(rows, true)
}
