package app

import (
	"fmt"
	"strings"
	"testing"
)

// The history of a key comes from its own partition, with what clients did to it.
func TestHistory(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 4)
	ctx := t.Context()
	for i := range 40 {
		c.Set(ctx, fmt.Sprintf("other:%d", i), i, 0)
	}
	for _, args := range [][]any{
		{"hset", "users:{42}", "name", "Ada", "age", 36}, {"hincrby", "users:{42}", "age", 1}, {"pexpireat", "users:{42}", 32503680000000},
		{"rename", "users:{42}", "{42}"}, {"set", "users:{42}", "\x00\xff"}, {"getdel", "users:{42}"}, {"set", "\x00", "binary"},
	} {
		if err := c.Do(ctx, args...).Err(); err != nil {
			t.Fatalf("%v: %v", args, err)
		}
	}
	out := must(t, "history users:{42} --nodes "+c.grpc)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	want := []string{
		"The log begins at ", `hset      name = "Ada", age = "36"`, `hset      age = "37"  by hincrby`, "expireat  expires 3000-01-01T00:00:00Z  by pexpireat",
		"del       the key is gone  by rename", `set       =  "\x00\xff"`, "del       the key is gone  by getdel",
	}
	if len(lines) != len(want) {
		t.Fatalf("got\n%s", out)
	}
	for i, line := range lines {
		if !strings.Contains(line, want[i]) {
			t.Errorf("want %q, got %s", want[i], line)
		}
	}
	if out := must(t, "history --nodes "+c.grpc, `"\x00"`); !strings.Contains(out, `"binary"`) {
		t.Errorf("a binary key: %s", out)
	}
	r := command(t, "history users:{42} --limit 1 -o json --nodes "+c.grpc)
	if r.code != 0 || !strings.HasPrefix(r.stdout, `{"cluster":"dc-a"`) || strings.Count(r.stdout, "\n") != 1 || !strings.Contains(r.stdout, `"command":"getdel"`) {
		t.Errorf("as JSON: %+v", r)
	}
}
