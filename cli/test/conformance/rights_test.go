package conformance

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

var (
	commandRules = strings.Fields("+@all +@all +@all +@read +@write -@write -@dangerous +@fast -@slow +@string " +
		"-@hash +@list +@set -@sortedset +@stream -@keyspace +@pubsub -@blocking +@scripting +@geo -@bitmap " +
		"+get -set +del -object +object|encoding -xinfo|stream")
	reachRules = strings.Fields(`~a ~b* %R~a* %W~a* %R~b %W~b %R~? %W~?? %RW~[b-d] %R~[^a]* %W~*b ~{* %R~k* ` +
		`%W~[a-z]* %R~[a-z]* ~s* ~l* ~z* ~h* &a &b* &?`)
	channelLines = []string{"publish a m", "publish bb m", "spublish cc m", "subscribe a bb", "ssubscribe b cc",
		"psubscribe b*", "psubscribe bb* ?", "unsubscribe cc", "pubsub numsub cc", "watch a b"}
)

// randomRules returns the rules of a user with up to three selectors.
func (g *generator) randomRules() (rules []string) {
	for n := range 1 + g.IntN(3) {
		var selector []string
		for range 1 + g.IntN(3) {
			selector = append(selector, commandRules[g.IntN(len(commandRules))])
		}
		for range g.IntN(6) {
			selector = append(selector, reachRules[g.IntN(len(reachRules))])
		}
		if n > 0 {
			selector = []string{"(" + strings.Join(selector, " ") + ")"}
		}
		rules = append(rules, selector...)
	}
	return rules
}

// redisDecides reports whether Redis 7.0 knows a command line, and decides on it in ACL DRYRUN as it does when
// the line runs.
func redisDecides(spec *command.Spec, args [][]byte) bool {
	name, _, _ := strings.Cut(spec.Name, "|")
	switch {
	case slices.Contains(Newer(), name) || slices.Contains(Newer(), spec.Name):
		return false
	case name == "pfmerge": // without a source, Redis overlooks that it writes
		return len(args) > 2
	case name == "sort" || name == "sort_ro":
		return len(command.SortPatterns(args)) == 0
	}
	return true
}

func TestRightsAgreeWithRedis(t *testing.T) {
	redis, g := Dial(t, StartRedis(t)), newGenerator(testkit.Seed(t), families)
	decided := map[acl.Reason]int{}
	for range testkit.Rounds(t, 100) {
		rules := g.randomRules()
		user, err := acl.New("u").Change(rules)
		if err != nil {
			t.Fatal(err)
		}
		setUser := bytes.Split([]byte("acl\nsetuser\nu\nreset\n"+strings.Join(rules, "\n")), []byte("\n"))
		if reply := string(redis.Do(setUser...)); reply != "+OK\r\n" {
			t.Fatalf("%q: %s", rules, reply)
		}
		for i := range 100 {
			args := g.next()
			if i < len(channelLines) {
				args = bytes.Fields([]byte(channelLines[i]))
			}
			spec, _, problem := command.Resolve(args, &command.DefaultLimits)
			if problem != "" || !redisDecides(spec, args) {
				continue
			}
			reply := string(redis.Do(append(bytes.Fields([]byte("acl dryrun u")), args...)...))
			got := user.Check(spec, args).Reason
			want := " " + got.String() + "\r\n"
			if got == acl.Allowed {
				want = "+OK\r\n"
			}
			if decided[got]++; !strings.HasSuffix(reply, want) {
				t.Errorf("%q with %q: got %v, Redis answers %q", args, rules, got, reply)
			}
		}
	}
	if len(decided) != 4 {
		t.Errorf("some decision never came up: %v", decided)
	}
}
