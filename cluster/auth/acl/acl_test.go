package acl

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// cli/test/conformance compares rules, descriptions and checks with Redis.

func withRules(t testing.TB, rules string) *User {
	t.Helper()
	u, err := New("u").Change(strings.Fields(rules))
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func commandLine(t testing.TB, line string) (*command.Spec, [][]byte) {
	t.Helper()
	args := commandtest.Words(line)
	spec, problem := command.ResolveDry(args)
	if problem != "" {
		t.Fatal(problem)
	}
	return spec, args
}

// TestStoredUserIsTheSame changes a user at random. After each step its record, sent through JSON, must give
// the same user, and the user from before must be unchanged.
func TestStoredUserIsTheSame(t *testing.T) {
	rules := []string{
		"on", "off", "nopass", "resetpass", ">a", ">b", "<a", "reset", "clearselectors", "skip-sanitize-payload",
		"~a*", "%R~a*", "%W~b", "%R~*", "%W~*", "~*", "resetkeys", "~\xff\"\\", "~", "~a)", "&c", "&*", "resetchannels",
		"+@all", "-@all", "+@read", "-@string", "+get", "-get", "+client", "-client|id", "+client|id", "+select|0",
		"-select", "-@connection", "+get|(", "(~a) +get)", "(+set %W~x &y)", "()", "nosuch",
		"-asking", "+cluster|reset", "-cluster", "(+@bloom)",
	}
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	d, u := Directory{Users: map[string]Record{}}, New("u")
	for range testkit.Rounds(t, 1000) {
		step := []string{rules[random.IntN(len(rules))], rules[random.IntN(len(rules))]}
		before := u.String()
		if _, _ = u.Change(step); u.String() != before {
			t.Fatalf("%q changed the original %q into %q", step, before, u)
		}
		next, err := d.Set("u", step, 7)
		if err != nil {
			continue
		}
		var stored Record
		text, _ := json.Marshal(d.Users["u"])
		if err := json.Unmarshal(text, &stored); err != nil {
			t.Fatal(err)
		}
		u, err = Load("u", stored)
		if err != nil || u.String() != next.String() || u.ID() != 7 || len(u.selectors) != len(next.selectors) ||
			!reflect.DeepEqual(u.selectors[0].allowed, next.selectors[0].allowed) {
			t.Fatalf("%q was stored as %s, and loaded as %v: %v", next, text, u, err)
		}
	}
}

func TestRulesOfALaterReleaseAreRefused(t *testing.T) {
	for _, rules := range []string{`on\n+@all -later`, `on later\n+@all`, `on\n+@all\n-@later`, `\`} {
		if u, err := Load("u", Record{Rules: rules, NoPass: true}); err == nil {
			t.Errorf("%s gives %v", rules, u)
		}
	}
}

func TestCheckAllocatesNothing(t *testing.T) {
	u := withRules(t, "+@all -@admin ~user:* %R~shared:[a-z]* &news.* (+select|1) (+set %W~log:*)")
	for line, want := range map[string]Reason{
		"get user:1": Allowed, "get shared:a": Allowed, "set shared:a v": NoKey, "set log:1 v": Allowed,
		"mget user:1 shared:b x": NoKey, "zunionstore user:1 2 shared:a shared:b": Allowed, "select 1": Allowed,
		"publish news.1 m": Allowed, "subscribe news.1 x": NoChannel, "config get x": NoCommand,
	} {
		spec, args := commandLine(t, line)
		var got Denial
		if n := testing.AllocsPerRun(10, func() { got = u.Check(spec, args) }); n != 0 || got.Reason != want {
			t.Errorf("%s: %v with %v allocations, want %v with none", line, got.Reason, n, want)
		}
	}
}

// TestVariantsShareTheirRights covers the specs that Resolve returns in place of the command's own.
func TestVariantsShareTheirRights(t *testing.T) {
	only, allBut := withRules(t, "~* +xread +xack"), withRules(t, "~* +@all -xread -xack")
	for _, line := range []string{"xread streams a 0", "xread block 1 streams a 0", "xack __cdc__:0 g 1-1"} {
		args := commandtest.Words(line)
		spec, _, _ := command.Resolve(args, &command.DefaultLimits)
		if only.Check(spec, args).Reason != Allowed || allBut.Check(spec, args).Reason != NoCommand {
			t.Errorf("%s: %v and %v", line, only.Check(spec, args), allBut.Check(spec, args))
		}
	}
}

func TestCategoriesOfModules(t *testing.T) {
	u := withRules(t, "~* +@json +@search -@write")
	for line, want := range map[string]Reason{
		"json.get k": Allowed, "json.set k $ 1": NoCommand, "ft.search i *": Allowed, "ft.dropindex i": NoCommand,
		"get k": NoCommand,
	} {
		if got := u.Check(commandLine(t, line)).Reason; got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestLimits(t *testing.T) {
	many := func(n int, format string) (rules []string) {
		for i := range n {
			rules = append(rules, fmt.Sprintf(format, i))
		}
		return rules
	}
	full := map[string]Record{}
	for _, name := range many(MaxUsers, "u%d") {
		full[name] = Record{Rules: Nobody.Encode()}
	}
	for _, tc := range []struct {
		name  string
		rules []string
		users map[string]Record
		want  string
	}{
		{"u", many(MaxPasswords, ">%d"), nil, ""},
		{"u", many(MaxPasswords+1, ">%d"), nil, "at most 32 passwords"},
		{"u", many(MaxSelectors-1, "(~%d)"), nil, ""},
		{"u", many(MaxSelectors, "(~%d)"), nil, "at most 63 selectors"},
		{"u", many(1000, "~%060d"), nil, ""},
		{"u", many(1100, "~%060d"), nil, "at most 65536 bytes"},
		{"u1", nil, full, ""},
		{"u", nil, full, "at most 4096 users"},
		{strings.Repeat("n", MaxName+1), nil, nil, "1 to 128 bytes"},
		{"", nil, nil, "1 to 128 bytes"},
		{"@operator", nil, nil, "reserved"},
		{"\xff", nil, nil, "UTF-8"},
	} {
		d := Directory{Users: tc.users}
		if d.Users == nil {
			d.Users = map[string]Record{}
		}
		_, err := d.Set(tc.name, tc.rules, 1)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.20q with %d rules: got %v, want %q", tc.name, len(tc.rules), err, tc.want)
		}
	}
}

func TestDefaultUser(t *testing.T) {
	for _, tc := range []struct {
		hasPassword  bool
		admin, rules string
		want         error
	}{
		{false, "", "on nopass ~* &* +@all", nil},
		{false, "", "reset on nopass allkeys allchannels allcommands", nil},
		{false, "", "-flushall", defaultRights},
		{false, "", "reset", defaultRights},
		{false, "", ">pw", defaultPassword},
		{false, "", "resetpass", defaultPassword},
		{true, "", "nopass", defaultPassword},
		{true, "", "resetpass", defaultPassword},
		{true, "", ">pw", defaultPassword},
		{true, "on >pw +acl|setuser", "off", nil},
		{false, "on nopass +@all", "off", nil},
		{false, "off >pw +@all", "off", lockedOut},
		{false, "on +@all", "off", lockedOut},
		{false, "on >pw +@all -@admin", "off", lockedOut},
	} {
		d := Directory{Users: map[string]Record{}, HasPassword: tc.hasPassword}
		if _, err := d.Set("admin", strings.Fields(tc.admin), 1); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Set(Default, strings.Fields(tc.rules), 2); !errors.Is(err, tc.want) {
			t.Errorf("%+v: got %v", tc, err)
		}
		if tc.want != nil || tc.rules != "off" {
			continue
		}
		if _, err := d.Delete([]string{"admin"}); !errors.Is(err, lockedOut) {
			t.Errorf("%+v: deleting the last administrator: %v", tc, err)
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	u := withRules(b, "+@read +@write -@dangerous ~session:* ~cache:* ~user:* %R~shared:*")
	for _, line := range []string{"get user:123456", "get shared:123456"} {
		spec, args := commandLine(b, line)
		b.Run(line, func(b *testing.B) {
			for b.Loop() {
				u.Check(spec, args)
			}
		})
	}
}
