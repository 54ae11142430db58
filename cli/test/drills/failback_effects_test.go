package drills

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// The tests of this file hold failback's forecast to what the link then does, for commands of every type.

// effectKeys is the number of keys of each type. It is small, so that writes meet.
const effectKeys = 16

// commandsByType has K for a key, O for another one, F for a field and V for a value that no other write has.
var commandsByType = map[string][]string{
	"string": {"set K V", "set K V px 900", "set K V keepttl", "incrby K V", "append K 1"},
	"hash":   {"hset K F V", "hset K F V", "hdel K F", "hincrby K F V", "hexpire K 90000 fields 1 F"},
	"set":    {"sadd K V", "sadd K F", "srem K F", "sunionstore K O"},
	"zset":   {"zadd K V F", "zincrby K V F", "zrem K F"},
	"list":   {"rpush K V", "lpush K V", "lpop K"},
	"stream": {"xadd K V-0 f V", "xtrim K maxlen 1"},
	"bitmap": {"setbit K V0 1", "set K V"},
	"mixed":  {"set K V", "hset K F V", "rpush K V", "sadd K V", "json.set K $ V"},
}

// scribble sends n random commands. It ignores those that don't fit their key.
func (d *drill) scribble(c *cluster, n int) {
	for range n {
		kind := pick(d, slices.Sorted(maps.Keys(commandsByType))...)
		command := pick(d, commandsByType[kind]...)
		if d.oneIn(4) {
			command = pick(d, "del K", "rename K O", "pexpire K 900", "expire K 90000", "persist K")
		}
		key := func() string { return fmt.Sprintf("{%s}%d", kind, d.rng.IntN(effectKeys)) }
		fill := strings.NewReplacer("K", key(), "O", key(), "F", pick(d, "f", "g", "h"), "V", fmt.Sprint(d.next()))
		var args []any
		for word := range strings.FieldsSeq(fill.Replace(command)) {
			args = append(args, word)
		}
		d.tell("%s: %v", c, args)
		if err := c.clients[0].Do(d.ctx, args...).Err(); !errors.As(err, new(redis.Error)) {
			d.must(err)
		}
		pass(time.Millisecond)
	}
	pass(time.Second) // all short expiries
}

// dumps returns the content and the expiry of each key.
func (d *drill) dumps(c *cluster) map[string]string {
	all := map[string]string{}
	for _, key := range sure(c.clients[0].Keys(d.ctx, "*").Result())(d) {
		got := sure(c.clients[0].EvalRO(d.ctx, dumpScript, []string{key}).Slice())(d)
		all[key] = fmt.Sprintf("%q %d", got[0], max(got[1].(int64), 0))
	}
	return all
}

// savedDumps returns the contents in an undo file, as dumps has them.
func (d *drill) savedDumps(path string) map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(string(sure(os.ReadFile(path))(d))) {
		if strings.HasPrefix(line, "put ") {
			e, dump := sure(plan.Parse(strings.TrimSpace(line)))(d), ""
			if e.Dump != nil {
				dump = fmt.Sprintf("%q %d", e.Dump, e.ExpireAt)
			}
			all[string(e.Key)] = append(all[string(e.Key)], dump)
		}
	}
	return all
}

// abandon opens the standby by force. The primary stays open, as if it were cut off.
func (d *drill) abandon(unsent func()) {
	d.databases = 1
	d.link(d.standby)
	d.catchUp()
	d.unlinkAll()
	unsent()
	d.primary, d.standby = d.standby, d.primary
	d.run("zankv-repair failover --force --from-nodes 127.0.0.1:1 --to " + d.primary.GRPC)
}

// pad writes enough events to an open cluster that its log can be truncated behind the earlier ones.
func (d *drill) pad(c *cluster) {
	for range 140 {
		d.must(c.clients[0].MSet(d.ctx, "pad:1", 1, "pad:2", 1, "pad:3", 1, "pad:4", 1).Err())
		d.must(c.clients[0].Del(d.ctx, "pad:1", "pad:2", "pad:3", "pad:4").Err())
	}
	pass(time.Millisecond)
}

func (d *drill) dropLog(c *cluster) {
	d.tell("%s truncates its log", c)
	c.DropLog(d.T)
	d.connect(c)
}

func (d *drill) failbackLine(options string) string {
	return fmt.Sprintf("zankv-repair failback --standby --dir saved --from %s --to %s %s",
		d.primary.GRPC, d.standby.GRPC, options)
}

// failbackUntilLink starts failback, and returns when it waits for a syncer.
func (d *drill) failbackUntilLink(options string) *process {
	p := d.spawn(d.failbackLine(options))
	d.await(time.Minute, func() error {
		if !strings.Contains(p.String(), "no link runs") {
			return errors.New("failback doesn't wait for a syncer")
		}
		return nil
	})
	return p
}

// failbackWith runs failback, and starts the syncers when it asks for them. It returns the output.
func (d *drill) failbackWith(options string) string {
	p := d.failbackUntilLink(options)
	d.link(d.standby)
	d.link(d.primary)
	return d.finish(p).String()
}

func TestFailbackForeseesEveryChange(t *testing.T) {
	first := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 6)) {
		seed := first + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			play(t, seed, setup{}, func(d *drill) { d.foreseeEveryChange(seed%2 == 0, seed%3 == 0) })
		})
	}
}

func (d *drill) foreseeEveryChange(truncated, exportOnly bool) {
	d.scribble(d.primary, 400)
	d.abandon(func() {
		d.scribble(d.primary, 150)
		d.do("delprefix {" + pick(d, "hash", "list", "string"))
	})
	for range 2 {
		d.scribble(d.primary, 60)
		d.scribble(d.standby, 40)
	}
	if truncated {
		d.pad(d.standby)
		d.dropLog(d.standby)
	}
	before, old := d.dumps(d.primary), d.dumps(d.standby)
	said := d.failbackWith(map[bool]string{
		false: "--contested dc-a --flushed dc-a --diverged dc-b", true: "--export-only",
	}[exportOnly] + " --json")
	if strings.Contains(said, "can't be listed") != truncated || strings.Contains(said, "has run in") ||
		len(sure(filepath.Glob("saved/*.jsonl"))(d)) != 1 {
		d.Fatal("failback is wrong about the log or the link, or has no export")
	}
	after, saved := d.dumps(d.primary), d.savedDumps("saved/default.undo")
	all := maps.Clone(before)
	maps.Copy(all, after)
	for key := range all {
		// A list may come back to its content, and a key that diverges keeps it.
		diverged := regexp.MustCompile(regexp.QuoteMeta(key) + `".*"state":"diverged"`).MatchString(said)
		either := diverged || regexp.MustCompile("list|stream|mixed").MatchString(key)
		changed, has := before[key] != after[key], slices.Contains(saved[key], before[key])
		if changed && (exportOnly || !has) || !changed && has && !either && !exportOnly {
			d.Errorf("%s was %s, and is %s. Saved: %s", key, before[key], after[key], saved[key])
		}
	}
	if len(saved) < effectKeys {
		d.Errorf("only %d keys are saved", len(saved))
	}
	if truncated {
		unsent := d.savedDumps("saved/default.unsent.undo")
		for key, dump := range old {
			if dump == after[key] && dump != before[key] && !slices.Contains(unsent[key], dump) {
				d.Errorf("the unsent content of %s isn't saved", key)
			}
		}
	}
}
