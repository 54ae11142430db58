package app

import (
	"regexp"
	"strings"
	"testing"
)

// The help's example prints a line for each way in which a command removes a key.
func TestTailExampleShowsRemovals(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	t.Setenv("ZANKV_NODES", c.grpc)
	ops := regexp.MustCompile(`--op del\S+`).FindString(must(t, "tail --help"))
	seen := 0
	for _, commands := range []string{
		"SET K v; DEL K", "SET K v; RENAME K other", "SET K v; PEXPIREAT K 1", "HSET K f v; HDEL K f",
		"SADD K m; SPOP K", "ZADD K 1 m; ZPOPMIN K", "RPUSH K i; LPOP K", "RPUSH K i; RPOP K",
		"RPUSH K i; LREM K 0 i", "RPUSH K i; LTRIM K 1 0", "SET K v; DELPREFIX users:", "SET K v; FLUSHDB",
	} {
		for line := range strings.SplitSeq(strings.ReplaceAll(commands, "K", "users:1"), ";") {
			var args []any
			for word := range strings.FieldsSeq(line) {
				args = append(args, word)
			}
			if err := c.Do(t.Context(), args...).Err(); err != nil {
				t.Fatal(line, err)
			}
		}
		before := seen
		if seen = strings.Count(must(t, "tail --table users --no-digests "+ops), "\n"); seen == before {
			t.Errorf("no line for %s", commands)
		}
	}
}
