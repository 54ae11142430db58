package costs

import (
	"fmt"
	"strings"
	"testing"
)

// Ten names have the prefix b. Thousands lie before and behind them, first alive and then deleted.
func TestScansReadOnlyTheirPrefix(t *testing.T) {
	const others, wanted, mostRows = 3000, 10, 200
	d := startNode(t, others)
	kinds := []struct{ add, each, remove, name string }{
		{"MSET", "t:%s@ 1", "DEL", "t:%s@"}, {"HSET hash", "%s@ 1", "HDEL hash", "%s@"},
		{"SADD set", "%s@", "SREM set", "%s@"}, {"ZADD zset", "1 %s@", "ZREM zset", "%s@"},
	}
	for _, k := range kinds {
		for prefix, n := range map[string]int{"a": others, "b": wanted, "c": others} {
			d.batch(t, k.add, fmt.Sprintf(k.each, prefix), 0, n)
		}
	}
	const script = `EVAL "return redis.call(unpack(ARGV))" 0 `
	check := func(when string) {
		for _, line := range []string{
			"SCAN 0 MATCH t:b*", `SCAN 0 MATCH t\:[b]*`, "HSCAN hash 0 MATCH b*", "SSCAN set 0 MATCH b*",
			"ZSCAN zset 0 MATCH b*", script + "SCAN 0 MATCH t:b*", script + "HSCAN hash 0 MATCH b*",
			`SREVSCAN set "" MATCH b*`, "ADVSCAN t: KV MATCH b*", "REVSCAN t: MATCH b*", "FULLSCAN t: KV MATCH b*",
			`KEYS t\:b*`,
		} {
			if !strings.HasPrefix(line, "KEYS") {
				line += " COUNT 1000"
			}
			before := d.meter.rows()
			reply, err := d.client.Do(t.Context(), d.args(line, 0)...).Slice()
			must(t, err)
			rows, found := d.meter.rows()-before, strings.Count(fmt.Sprint(reply), "b000000")
			if rows > mostRows || found != wanted {
				t.Errorf("%s, %s: %d rows for %d names, want few rows for %d", when, line, rows, found, wanted)
			}
		}
	}
	check("among other names")
	for _, k := range kinds {
		d.batch(t, k.remove, fmt.Sprintf(k.name, "a"), 0, others)
		d.batch(t, k.remove, fmt.Sprintf(k.name, "c"), 0, others)
	}
	check("among deleted names")
}
