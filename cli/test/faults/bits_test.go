package faults

import (
	"bytes"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// bitsFiles returns a node's files that have content, one of each kind, by their names without numbers.
func bitsFiles(c *Cluster, n *Node) map[string]string {
	files, largest, numbers := map[string]string{}, map[string]int{}, regexp.MustCompile(`[0-9a-f]*\d[0-9a-f]*`)
	c.Must(filepath.WalkDir(n.Dir(), func(path string, d fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, n.Dir())
		if err != nil || d.IsDir() || strings.HasPrefix(name, "/damaged/") {
			return err
		}
		content, err := os.ReadFile(path)
		if kind, used := numbers.ReplaceAllString(name, "N"), len(bytes.TrimRight(content, "\x00")); used > largest[kind] {
			files[kind], largest[kind] = path, used
		}
		return err
	}))
	return files
}

// A bit flips in each file of a stopped node in turn. The node repairs that, or refuses to start and names the file.
// The damage reaches neither metadata nor another node.
func TestFlippedBitInEachFile(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	Run(t, Options{Rocks: true}, func(c *Cluster) {
		c.Must(c.Nodes[0].Changefeed("create", "orders"))
		damageFill(c)
		sick, placement := c.Nodes[0], c.Etcd.Placement(0)
		sick.Stop()
		kinds := slices.Sorted(maps.Keys(bitsFiles(c, sick)))
		for _, want := range []string{"/myid", "/placement.json", "/groups.json", "/changefeeds.json", "/default-N/magic"} {
			if !slices.Contains(kinds, want) {
				c.T.Errorf("the files are %v, without %s", kinds, want)
			}
		}
		for _, kind := range kinds {
			path := bitsFiles(c, sick)[kind]
			good, err := os.ReadFile(path)
			if err != nil { // a rebuild has replaced the store
				continue
			}
			bad, bit := bytes.Clone(good), r.IntN(8*len(bytes.TrimRight(good, "\x00")))
			bad[bit/8] ^= 1 << (bit % 8)
			c.Logf("flip bit %d of %s", bit, path)
			c.Must(os.WriteFile(path, bad, 0o600))
			if err := sick.TryStart(); err != nil {
				if !strings.Contains(err.Error(), path) {
					c.T.Errorf("%s: the refusal doesn't name the file: %v", kind, err)
				}
				c.Must(os.WriteFile(path, good, 0o600))
				sick.Start()
			}
			c.Sleep(10 * time.Second)
			c.Await("equal replicas after "+kind, c.Equal) // it reads the whole store
			c.Await("all replicas after "+kind, c.Settled)
			c.Green()
			if now := c.Etcd.Placement(0); !reflect.DeepEqual(now.RaftIDs, placement.RaftIDs) || damageRead(c, sick) > 0 {
				c.T.Fatalf("%s: reads fail, or the placement has become %+v", kind, now)
			}
			sick.Stop()
			_ = os.Remove(filepath.Join(sick.ReplicaDir(0), "rebuilds")) // a replica takes five copies a day
		}
	})
}

// The damaged file would give a healthy node another replica's id.
func TestDamagedPlacementDoesNotSpread(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		placement, w := c.Etcd.Placement(0), c.Write()
		sick := c.Node(placement.NodeOf(1))
		sick.Stop()
		path := filepath.Join(sick.Dir(), "placement.json")
		text, err := os.ReadFile(path)
		c.Must(err)
		id := regexp.MustCompile(`("RaftIDs":\{[^}]*":)3`)
		if !id.Match(text) {
			c.T.Fatalf("no raft id 3 in %s", text)
		}
		c.Must(os.WriteFile(path, id.ReplaceAll(text, []byte("${1}2")), 0o600))
		sick.Start()
		c.Sleep(30 * time.Second)
		w.Check()
		c.Green()
		if now := c.Etcd.Placement(0); !reflect.DeepEqual(now.RaftIDs, placement.RaftIDs) {
			c.T.Errorf("etcd has %+v, want %+v", now, placement)
		}
		if !strings.Contains(c.Logs(), "the saved placement is ignored") {
			c.T.Error("the node's log doesn't report the damage")
		}
	})
}
