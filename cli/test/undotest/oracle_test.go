package undotest

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// oracle is the database that gets all commands but the bad ones.
const oracle = 1

// pipe sends commands at once, and returns their replies. A node may refuse some.
func (s *site) pipe(database int, commands []string) (replies []string) {
	pipeline := s.client(database).Pipeline()
	for _, one := range commands {
		pipeline.Do(s.Context(), words(one)...)
	}
	done, _ := pipeline.Exec(s.Context())
	for _, one := range done {
		if _, refused := errors.AsType[redis.Error](one.Err()); !refused {
			s.must(one.Err())
		}
		replies = append(replies, fmt.Sprint(one.(*redis.Cmd).Val()))
	}
	return replies
}

// contents returns keys as clients see them. It leaves out what depends on the moment of a command.
func (s *site) contents(database int, keys []string) (all []string) {
	var types, reads []string
	for _, key := range keys {
		types = append(types, "type "+key)
	}
	for i, kind := range s.pipe(database, types) {
		read := "dump K; exists K; pexpiretime K"
		if kind == "stream" {
			read = "xrange K - +; xinfo groups K; pexpiretime K"
		}
		reads = append(reads, commandsIn(strings.ReplaceAll(read, "K", keys[i]))...)
	}
	for replies := s.pipe(database, reads); len(replies) > 0; replies = replies[3:] {
		if at := replies[2]; at[0] != '-' && !strings.HasPrefix(at, far) {
			replies[2] = "relative"
		}
		all = append(all, strings.Join(replies[:3], " "))
	}
	return all
}

func found(pattern, text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all[m[1]] = true
	}
	return all
}

func (s *site) leftKeys() map[string]bool { return found(`(?m)^leave "(.*?)"`, s.file("undo.txt")) }

// TestPairs follows each write command, and each flush, with each write of its type.
func TestPairs(t *testing.T) {
	for name, f := range families {
		for kind, bad := range map[string]string{"": forAllTypes + f.writes, "-db": "flushdb", "-all": "flushall"} {
			t.Run(name+kind, func(t *testing.T) { withSite(t, 1, func(s *site) { s.playPairs(f, commandsIn(bad)) }) })
		}
	}
}

func (s *site) playPairs(f family, damage []string) {
	var before, bad, later, keys []string
	all := commandsIn(forAllTypes + f.writes)
	for i := range len(damage) * len(all) {
		k, l := fmt.Sprint("p:", i, "k"), fmt.Sprint("p:", i, "l")
		of := strings.NewReplacer("K", k, "L", l, "T", far).Replace
		before, keys = append(before, commandsIn(of(f.before))...), append(keys, k, l)
		bad, later = append(bad, of(damage[i/len(all)])), append(later, of(all[i%len(all)]))
	}
	s.pipe(oracle, append(before, later...))
	want := s.contents(oracle, keys) // FLUSHALL empties the oracle too
	s.pipe(0, before)
	from := s.moment()
	s.pipe(0, bad)
	until := s.moment()
	s.pipe(0, later)
	logged := found(`(p:\d+[kl])`, s.run(0, "zankv-cdc tail --format text --from "+until))
	code := 6
	if len(damage) == 1 && f == families["set"] { // no write to a flushed set builds on a lost member
		code = 0
	}
	s.undo(code, "--from "+from+" --until "+until, "later writes that changed nothing")
	s.apply(0)
	got, left := s.contents(0, keys), s.leftKeys()
	repaired := found(`(?m)^put "(.*?)"`, s.file("undo.txt"))
	for i, key := range keys {
		counts := strings.HasPrefix(later[i/2], "hincrby") || strings.HasPrefix(later[i/2], "zincrby")
		if len(damage) == 1 && counts && left[key] && !repaired[key] {
			s.Errorf("%s; %s: the plan leaves all of %s", bad[i/2], later[i/2], key)
		}
		if got[i] != want[i] && !left[key] && logged[key] {
			s.Errorf("%s; %s: %s is %.60q, want %.60q", bad[i/2], later[i/2], key, got[i], want[i])
		}
	}
	if s.Logf("%d pairs, %d keys left or unsure", len(bad), len(left)); len(left) > len(keys)/2 {
		s.Error("the plan leaves too many keys")
	}
}
