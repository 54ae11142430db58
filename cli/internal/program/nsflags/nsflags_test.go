package nsflags

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cluster/meta"
)

func TestFlags(t *testing.T) {
	for _, c := range []struct {
		flags []string
		want  meta.Namespace
	}{
		{nil, meta.Namespace{Partitions: 4, Replicas: 3, PartitionHash: "crc16", ConflictPolicy: "default", Forward: true}},
		{
			[]string{
				"--partitions", "5", "--replicas", "1", "--partition-hash", "murmur3", "--read-mode", "quorum", "--conflict-policy", "element",
				"--password", "p", "--optimizedfsync", "--no-forward",
			},
			meta.Namespace{
				Partitions: 5, Replicas: 1, PartitionHash: "murmur3", ReadMode: "quorum", ConflictPolicy: "element",
				Password: "p", OptimizedFsync: true,
			},
		},
	} {
		ns := meta.DefaultNamespace()
		a := cli.App{Flags: Flags(&ns), Action: func(c *cli.Context) error { return SetPassword(c, &ns) }}
		if err := a.Run(append([]string{"create"}, c.flags...)); err != nil || !reflect.DeepEqual(ns, c.want) {
			t.Errorf("%v: got %+v, %v, want %+v", c.flags, ns, err, c.want)
		}
	}
}

// TestManual checks that the manual lists each setting, and says whether it can change.
func TestManual(t *testing.T) {
	text, err := os.ReadFile("../../../../deployments/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range meta.Options {
		_, row, found := strings.Cut(string(text), fmt.Sprintf("\n| `--%s` | `%s`", o.Flag, o.Name))
		row, _, _ = strings.Cut(row, "\n")
		if o.Flag != "" && (!found || strings.Contains(row, "never changes") != (o.Fixed != "")) {
			t.Errorf("--%s: the manual says %q", o.Flag, row)
		}
	}
}
