// Package rsynctest serves folders with the real rsync daemon, for tests.
package rsynctest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// Serve serves folders, by their modules' names, on a free port of 127.0.0.1 until the test ends
// or stop is called. The port stays closed then. The daemon reads the modules anew for each
// connection.
func Serve(t testing.TB, modules map[string]string) (port int, stop func()) {
	t.Helper()
	text := "read only = yes\n"
	for name, path := range modules {
		text += fmt.Sprintf("[%s]\npath = %s\n", name, path)
	}
	return serveAll(t, text)
}

var (
	pathLine = regexp.MustCompile(`(?m)^path = .*$`)
	userLine = regexp.MustCompile(`(?m)^[ug]id = .*$`)
)

// ServeAs serves a folder as a configuration file does that has one module.
func ServeAs(t testing.TB, file, path string) (port int, stop func()) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text = pathLine.ReplaceAllLiteral(text, []byte("path = "+path))
	return serveAll(t, string(userLine.ReplaceAllLiteral(text, nil)))
}

func serveAll(t testing.TB, text string) (port int, stop func()) {
	t.Helper()
	testkit.NeedsProcess(t)
	if _, err := exec.LookPath("rsync"); err != nil {
		t.Fatalf("%v: run deployments/toolchain/deps.sh test", err)
	}
	// Only root may change its root folder, or set its groups. Without a uid, root's daemon would run as nobody.
	text = "use chroot = no\n" + strings.ReplaceAll(text, "use chroot = yes", "")
	if os.Getuid() == 0 {
		text = "uid = 0\ngid = 0\n" + text
	}
	conf := filepath.Join(t.TempDir(), "rsyncd.conf")
	text = "lock file = " + conf + ".lock\n" + text // instead of one in /var/run
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { serve(t, conn.(*net.TCPConn), conf) })
		}
	})
	stop = sync.OnceFunc(func() { _ = l.Close(); running.Wait() })
	t.Cleanup(stop)
	return l.Addr().(*net.TCPAddr).Port, stop
}

// serve runs a daemon for one connection, which is its standard input, as under inetd. So the test
// owns the port, and the daemon ends with the connection.
func serve(t testing.TB, conn *net.TCPConn, conf string) {
	f, err := conn.File()
	_ = conn.Close()
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = f.Close() }()
	cmd := exec.Command("rsync", "--daemon", "--config="+conf)
	cmd.Stdin, cmd.Stdout = f, f
	_ = cmd.Run() // the client reports what goes wrong
}
