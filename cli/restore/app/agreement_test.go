//zankv:test system norace
package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	backupapp "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/local"
)

// archivedCluster is a cluster that keeps its backups and its archive below one directory.
type archivedCluster struct {
	*testing.T
	cluster *local.Cluster
	redis   *redis.Client
	feeds   *admin.Client
	root    string
	stop    func()
}

func startArchivedCluster(t *testing.T, root string) *archivedCluster {
	c := &archivedCluster{T: t, root: root}
	port, err := freeport.Range(1)
	c.must(err)
	c.cluster, err = local.Start(t.Context(), local.Options{
		ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 1, Partitions: 1, Replicas: 1, FreePorts: true,
		Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true, DriverPort: port,
	})
	c.must(err)
	at := c.cluster.Addresses()[0]
	c.redis = redis.NewClient(&redis.Options{
		Addr: at.Redis, Username: local.Namespace, Password: "none", ReadTimeout: time.Minute,
	})
	c.feeds, err = admin.Dial([]string{at.GRPC})
	c.must(err)
	c.stop = sync.OnceFunc(func() { c.must(errors.Join(c.redis.Close(), c.feeds.Close(), c.cluster.Close())) })
	t.Cleanup(c.stop)
	return c
}

func (c *archivedCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *archivedCluster) tool(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = program.Run(c.Context(), backupapp.New(nil, &out, &errs), append([]string{"backup"}, args...))
	return code, out.String(), errs.String()
}

func (c *archivedCluster) archiveTo(dir string) {
	spec := changefeed.Spec{
		ID: "archive", Namespace: "default", SinkURI: "file://" + c.root + dir, From: "earliest",
		Heartbeat: changefeed.Duration(changefeed.MinHeartbeat), AllDatabases: true,
	}
	spec.SetDefaults()
	_, err := c.feeds.Create(c.Context(), spec)
	c.must(err)
}

func (c *archivedCluster) backUp(archive string) (manifest string) {
	code, stdout, stderr := c.tool("--nodes", c.cluster.Addresses()[0].GRPC, "--data-dir", c.root+"/backups",
		"--archive", c.root+archive, "--json")
	var result struct{ Manifest string }
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || code != 0 {
		c.Fatalf("backup: exit %d: %s%s", code, stdout, stderr)
	}
	return result.Manifest
}

// write changes keys of all partitions, and loads a library.
func (c *archivedCluster) write(name string) {
	for i := range 12 {
		c.must(c.redis.RPush(c.Context(), fmt.Sprint("k", i), name).Err())
	}
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)
	c.must(c.redis.FunctionLoad(c.Context(), code).Err())
}

// awaitArchive waits until the archive of some partitions has everything so far.
func (c *archivedCluster) awaitArchive(partitions int) {
	now := time.Now()
	for n := range uint32(partitions) {
		testkit.Eventually(c, "the archive to reach the present", func() bool {
			r, err := pitr.Read(&backupfmt.Archive{URI: c.root + "/archive"}, "dc-a", "default", n)
			if err != nil {
				return false
			}
			until, _, _ := r.End()
			return until.After(now)
		})
	}
}

// rotate lets the archive begin new segments, which get only heartbeats.
func (c *archivedCluster) rotate(partitions int) {
	c.awaitArchive(partitions)
	_, err := c.feeds.Pause(c.Context(), "archive")
	c.must(err)
	_, err = c.feeds.Resume(c.Context(), "archive")
	c.must(err)
	c.awaitArchive(partitions)
}

func (c *archivedCluster) grow(partitions int) {
	url := fmt.Sprintf("http://%s/cluster/namespace/grow?namespace=default&partitions=%d&allow_spanning=true",
		c.cluster.DriverAddress(), partitions)
	testkit.Await(c, "the growth to be accepted", func() error {
		answer, err := http.Post(url, "", nil)
		c.must(err)
		defer answer.Body.Close()
		if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
			return errors.New(string(text))
		}
		return nil
	})
	c.awaitArchive(partitions)
}

// files returns the contents of all backups and archives, by path.
func (c *archivedCluster) files() map[string]string {
	all := map[string]string{}
	c.must(filepath.WalkDir(c.root, func(path string, d fs.DirEntry, err error) error {
		if content, _ := os.ReadFile(path); len(content) > 0 && !strings.HasPrefix(d.Name(), ".") {
			all[path] = string(content)
		}
		return err
	}))
	return all
}

// state returns the lists and the names of the libraries.
func (c *archivedCluster) state(of *redis.Client) string {
	var all []string
	for _, key := range of.Keys(c.Context(), "*").Val() {
		all = append(all, fmt.Sprint(key, of.LRange(c.Context(), key, 0, -1).Val()))
	}
	for _, l := range of.FunctionList(c.Context(), redis.FunctionListQuery{}).Val() {
		all = append(all, l.Name)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// fileFaults put something else in the place of a file that was removed.
var fileFaults = map[string]func(path, content string) error{
	"removed":    func(_, _ string) error { return nil },
	"unreadable": func(path, _ string) error { return os.Symlink(path, path) }, // listed, as in cold storage
	"emptied":    func(path, _ string) error { return os.WriteFile(path, nil, 0o600) },
	"altered": func(path, content string) error {
		b := []byte(content)
		b[max(0, strings.Index(content, "later"))]++
		return os.WriteFile(path, b, 0o600)
	},
}

// Whichever file is damaged, backup verify and restore --to latest agree. Files from before the backup
// don't matter, and exit code 0 means that everything is restored.
func TestVerifyAgreesWithRestore(t *testing.T) {
	former := startArchivedCluster(t, t.TempDir())
	former.archiveTo("/former")
	former.write("former")
	former.backUp("/former")
	former.stop()
	ended := unix.NsecToTimeval(time.Now().UnixNano())

	c := startArchivedCluster(t, former.root)
	c.archiveTo("/archive")
	c.write("first")
	c.grow(2)
	c.write("second")
	c.rotate(2)
	before := c.files()
	manifest := c.backUp("/archive")
	c.write("later")
	c.grow(4)
	c.write("later_still")
	c.rotate(4)
	want := c.state(c.redis)
	c.stop()

	target := pairtest.NewSide(t, "dc-b", 1)
	agree := func(what, data string) (ok bool, said string) {
		c.must(errors.Join(target.Client.FlushAll(t.Context()).Err(), target.Client.FunctionFlush(t.Context()).Err()))
		verified, _, why := c.tool("verify", manifest)
		restored, _, said := command(t, "--nodes", target.GRPC, "--data", data, "--to", "latest", "--anew")
		if (verified == 0) != (restored == 0) {
			t.Errorf("%s: verify exits with %d: %s\nrestore exits with %d: %s", what, verified, why, restored, said)
		}
		if got := c.state(target.Client); restored == 0 && got != want {
			t.Errorf("%s: restored %s, want %s", what, got, want)
		}
		return restored == 0, said
	}
	for path, content := range c.files() {
		old, data := before[path] == content, manifest
		if old {
			data = filepath.Dir(manifest) // so restore looks at the former cluster's files, too
		}
		needed := !old && strings.Contains(path, "/backups/")
		for name, fault := range fileFaults {
			c.must(errors.Join(os.Remove(path), fault(path, content)))
			_ = unix.Lutimes(path, []unix.Timeval{ended, ended}) // decay doesn't make a file younger
			what := strings.TrimPrefix(path, c.root) + " " + name
			if ok, said := agree(what, data); old && !ok || needed && ok {
				t.Errorf("%s: older than the backup: %t, restored: %t: %s", what, old, ok, said)
			}
			c.must(errors.Join(os.RemoveAll(path), os.WriteFile(path, []byte(content), 0o600)))
		}
		c.must(unix.Lutimes(path, []unix.Timeval{ended, ended}))
	}
	for _, dir := range []string{"default-0", "default-0/.libraries", "default-0/.growths", "default-3"} {
		path := c.root + "/archive/" + dir
		c.must(os.Rename(path, c.root+"/away"))
		if ok, _ := agree(dir, manifest); ok {
			t.Errorf("nobody misses %s", dir)
		}
		c.must(os.Rename(c.root+"/away", path))
	}
}
