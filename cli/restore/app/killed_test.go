package app

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// In a bubble, a restore is killed at random writes, while backups, prune, clients and a growth go on. It must end like
// an uninterrupted one.
func TestKilledRestore(t *testing.T) {
	seed := testkit.Seed(t)
	options := []string{
		"", "--if-absent", "--to latest", "--to latest --if-absent", "--to 20s", "--before 20s --only a --only b:h*",
		"--to latest --only a --table c", "--to latest --database 0,2", "--to latest --settings",
	}
	for round := range testkit.Rounds(t, 2*len(options)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			inSite(t, func(s *site) {
				k := &killing{site: s, r: rand.New(rand.NewPCG(seed, uint64(round))), options: options[round%len(options)]}
				k.prepare()
				k.play()
			})
		})
	}
}

// killing is a round of that test.
type killing struct {
	*site
	r       *rand.Rand
	options string
	// source is nil if it is lost. reference gets the uninterrupted restore.
	source, target, reference *server
	// restored is the content of the reference, and written what clients have left in the target.
	restored, written map[string]string
	writes            int // that the uninterrupted restore took
	displaced         bool
}

func (k *killing) loadLibrary(name string) {
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)
	k.must(k.source.db[0].FunctionLoadReplace(k.Context(), code).Err())
}

func (k *killing) prepare() {
	k.source, k.reference = k.start("dc-a", 2), k.start("dc-r", 1)
	k.fill(k.source.db[0])
	k.do(k.source.db[1], "SET a:one 1")
	k.run(k.nightly(k.source)+" --settings", 0)
	k.do(k.source.db[0], "RPUSH a:list later", "DEL a:s1")
	k.do(k.source.db[2], "SET a:two 2")
	k.loadLibrary("archived")
	k.pass(30 * time.Second)
	switch k.r.IntN(3) {
	case 0:
		k.target = k.source
	case 1:
		k.target = k.start("dc-b", 3)
		k.do(k.target.db[0], "SET a:s2 mine", "SET b:hash mine")
	default:
		k.target = k.start("dc-a", 2)
	}
	k.kill(k.restore(k.reference, k.options), func(p []byte) int { k.writes++; return len(p) })
	k.restored, k.written = k.content(k.reference), k.content(k.target)
	if k.target != k.source && k.target.ID == k.source.ID && !strings.Contains(k.options, "20s") {
		k.source.Stop()
		k.source = nil
	}
}

func (k *killing) want() map[string]string {
	all := maps.Clone(k.written)
	if maps.Copy(all, k.restored); strings.Contains(k.options, "--if-absent") {
		maps.Copy(all, k.written)
	}
	return all
}

// somewhere cuts a random write. Few writes continue a collection, so those get more than their share.
func (k *killing) somewhere() func([]byte) int {
	writes, large, part := k.r.IntN(k.writes), k.r.IntN(14), k.r.Float64()
	if k.r.IntN(2) == 0 {
		writes = math.MaxInt
	}
	return func(p []byte) int {
		if writes--; len(p) > 60_000 {
			large--
		}
		if writes < 0 || large < 0 {
			return int(part * float64(len(p)))
		}
		return len(p)
	}
}

func (k *killing) play() {
	for kills := 0; ; kills++ {
		if kills == 3 {
			k.run(k.restore(k.target, k.options), 0)
			break
		}
		if !k.kill(k.restore(k.target, k.options), k.somewhere()) {
			break
		}
		if k.unfinished(k.target) {
			k.meanwhile()
		} else if got := k.content(k.target); maps.Equal(got, k.want()) {
			return
		} else {
			restoretest.Same(k.T, "a target that shows no restore", got, k.written)
		}
	}
	restoretest.Same(k.T, "the result", k.content(k.target), k.want())
	if left := k.hiddenFiles("hmru"); k.unfinished(k.target) || len(left) > 0 {
		k.Errorf("the restore is reported as unfinished, or has left %q", left)
	}
}

func (k *killing) meanwhile() {
	for _, step := range []func(){k.backUp, k.extendArchive, k.changeTarget, k.grow, k.changeMachine} {
		if k.r.IntN(2) == 0 {
			step()
		}
	}
	k.archived()
}

// backUp runs the target's nightly job, and then that of a cluster which knows nothing of the restore.
func (k *killing) backUp() {
	if k.run(k.nightly(k.target), 3, "no backup was taken"); !k.displaced {
		k.run(k.nightly(k.reference), 0)
		k.displaced = true
	}
	k.archived()
	k.run("backup prune --keep 1s "+k.data, 0, "stay for an unfinished restore")
}

func (k *killing) extendArchive() {
	if k.source != nil && k.source != k.target {
		k.do(k.source.db[0], "RPUSH a:list late", "SET a:late 1", "DEL a:s3")
		k.loadLibrary("late")
	}
}

// changeTarget deletes or changes some of the restored keys.
func (k *killing) changeTarget() {
	names, changed := slices.Sorted(maps.Keys(k.restored)), []string{}
	for range 6 {
		name := names[k.r.IntN(len(names))]
		number, key, _ := strings.Cut(name, " ")
		if number == "library" {
			continue
		}
		line := []string{"DEL K", "SET K mine", "EXPIRE K 800000", "LSET K 0 mine", "HSET K g 3"}[k.r.IntN(5)]
		if len(k.restored[name]) > 60_000 && strings.Contains(k.options, "--if-absent") {
			line = "DEL K" // whether a write stays depends on whether the collection was complete
		}
		k.Log(number, line, key,
			k.target.db[number[0]-'0'].Do(k.Context(), arguments(strings.Replace(line, "K", key, 1))...).Err())
		changed = append(changed, name)
	}
	now := k.content(k.target)
	for _, name := range changed {
		if k.written[name] = now[name]; now[name] == "" {
			delete(k.written, name)
		}
	}
}

func (k *killing) grow() {
	if k.target.Partitions == 2 {
		k.target.Grow(k.T, 4)
	}
}
