package acl

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// The file is the reply of Redis to COMMAND LIST, sorted and in lower case.
func TestRulesMayNameEveryCommandOfRedis(t *testing.T) {
	names, err := os.ReadFile("testdata/redis-8.8.0-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(names) + " bf.add ts.range ft.alter @bloom @array") {
		if _, err := New("u").Change([]string{"+" + name, "-" + strings.ToUpper(name)}); err != nil {
			t.Error(err)
		}
	}
	for _, rule := range []string{"-askin", "-cluster|rest", "-bf.ad", "-migrate|x", "+migrate|", "+migrate|a b",
		"+@bloom|x", "+module|load|x", "+hotkeys|get|x"} {
		if _, err := New("u").Change([]string{rule}); err == nil {
			t.Errorf("%s is accepted", rule)
		}
	}
}

// TestAbsentNamesAreAbsent fails when ZanKV gets one of the commands. Rules about it would have no effect.
func TestAbsentNamesAreAbsent(t *testing.T) {
	for name := range absent {
		family, _, _ := strings.Cut(name, "|")
		spec := command.Lookup([]byte(family))
		if command.LookupFull([]byte(name)) != nil || spec != nil && len(spec.Subcommands) == 0 ||
			name[0] == '@' && slices.Contains(command.Categories(), name[1:]) {
			t.Errorf("%s exists: remove it from absent", name)
		}
	}
}

// TestAbsentRulesAreStoredApart checks that a user keeps such rules, and that earlier releases, which read only
// Record.Rules, find the same rights without them.
func TestAbsentRulesAreStoredApart(t *testing.T) {
	const rules = "+@connection -asking +cluster|reset +migrate|host (+get -@bloom)"
	d := Directory{Users: map[string]Record{}}
	for _, step := range []string{rules, "on"} {
		if _, err := d.Set("u", strings.Fields(step), 1); err != nil {
			t.Fatal(err)
		}
	}
	u, err := Load("u", d.Users["u"])
	want := "resetchannels -@all +@connection -asking +cluster|reset +migrate|host (resetchannels -@all +get -@bloom)"
	if err != nil || u.Rights() != want {
		t.Fatalf("loaded %v, %v; want %s", u, err, want)
	}
	plain := withRules(t, "on +@connection (+get)")
	if got := d.Users["u"].Rules; got != plain.Encode() || u.Encode() != got {
		t.Errorf("earlier releases get %s and %s, want %s", got, u.Encode(), plain.Encode())
	}
	if !slices.Equal(u.selectors[0].allowed, plain.selectors[0].allowed) {
		t.Error("the rules changed the user's rights")
	}
}
