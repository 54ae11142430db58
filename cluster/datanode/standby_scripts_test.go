package datanode

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

// evalOf returns an inline EVAL of a script for the key k.
func evalOf(body string) string { return "EVAL " + strconv.Quote(body) + " 1 k" }

// TestClosedClusterRunsScriptsThatRead has the replies of a replica of Redis 7.0, except where a comment differs.
func TestClosedClusterRunsScriptsThatRead(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const (
			get, set = "return redis.call('GET', KEYS[1])", "return redis.call('SET', KEYS[1], 'changed')"
			loaded   = "return {redis.call('GET', KEYS[1])}"
			refused  = command.ErrReadOnly // Redis adds the script's name and line
		)
		c := startOldPrimary(t, 3, 10, farAway)
		functions := "#!lua name=l\nlocal function get(keys) return redis.call('GET', keys[1]) end\n" +
			"redis.register_function('plain', get)\n" +
			"redis.register_function{function_name='reads', callback=get, flags={'no-writes'}}"
		talk(t, c.nodes[0], c.nodes[0].bound, "SET k v", "FUNCTION LOAD "+strconv.Quote(functions),
			"SELECT 1", "SET k v")
		c.replace("")
		time.Sleep(5 * time.Second)
		entries := func() string {
			_, rest, _ := strings.Cut(talk(t, c.nodes[0], c.nodes[0].bound).do("INFO persistence"), "wal_entries:")
			return strings.Fields(rest)[0]
		}
		before := entries()
		for _, n := range c.nodes {
			for database, v := range []string{"v", "v", "nil"} { // database 2 doesn't exist
				client, sha := talk(t, n, n.bound, fmt.Sprint("SELECT ", database)), script.SHA([]byte(loaded))
				for body, want := range map[string]string{
					get:                                  v,
					"#!lua flags=no-writes\n" + get:      v,
					"#!lua\n" + get:                      refused,
					set:                                  refused,
					"return redis.call('GETEX', 'none')": refused,
					"return redis.pcall('DEL', KEYS[1])": refused,
					"return redis.call('SCAN', 12)[1]":   "0",
					"return {redis.pcall('DEL', KEYS[1]).err, redis.call('GET', KEYS[1])}": refused + " " + v,
					"redis.pcall('DEL', KEYS[1]) return redis.error_reply('OWN error')":    "OWN error",
				} {
					client.want(want, evalOf(body))
				}
				client.wantPart("ERR Write commands are not allowed", evalOf("#!lua flags=no-writes\n"+set))
				client.want(sha+"|"+v, "SCRIPT LOAD "+strconv.Quote(loaded), "EVALSHA "+sha+" 1 k")
				client.want(v+"|"+refused, "FCALL reads 1 k", "FCALL plain 1 k")
				client.wantPart("with write flag", "FCALL_RO plain 1 k") // as in an open cluster; Redis says READONLY
				const queued = "OK|QUEUED|QUEUED|"
				client.want(queued+v+" "+v, "MULTI", evalOf(get), "GET k", "EXEC")
				// Redis refuses SET before EXEC, and puts a script's error among the replies.
				client.want(queued+refused, "MULTI", evalOf(get), "SET k changed", "EXEC")
				client.want(queued+refused, "MULTI", evalOf(get), evalOf(set), "EXEC")
				client.want(refused+"|"+v, "SCRIPT FLUSH", "GET k") // Redis allows it
			}
			listener := talk(t, n, n.bound, "SUBSCRIBE news")
			talk(t, n, n.bound).want(refused+"|1", evalOf("redis.call('PUBLISH', 'news', 'lost') "+set),
				evalOf("return redis.call('PUBLISH', 'news', 'sent')"))
			if got := listener.next(); got != "message news sent" {
				t.Errorf("the subscriber gets %q", got)
			}
			listener.do("UNSUBSCRIBE")
			time.Sleep(2 * time.Second)
		}
		if after := entries(); after != before || c.store.View().Namespaces["default_db2"] != nil {
			t.Errorf("the log has grown from %s to %s entries, or a database was created", before, after)
		}
	})
}
