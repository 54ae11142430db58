package app

import (
	"os"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// The tools log in to dc-a with the namespace's password, and to dc-b as an ACL user.
func TestLoginForEachCluster(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		a := pairtest.NewSide(t, "dc-a", 1).WithNamespace(t, "shop", "of-a")
		b := pairtest.NewSide(t, "dc-b", 1).WithNamespace(t, "shop", "of-b")
		do(t, b, "acl setuser repair on >of-repair allkeys allcommands")
		link := func() (stop func()) {
			there, back := pairtest.Carry(t, a, b), pairtest.Carry(t, b, a)
			for range 2 { // the first markers may be part of a full sync
				pairtest.AllArrives(t, a, b)
				pairtest.AllArrives(t, b, a)
			}
			return func() { there(); back() }
		}
		link()()
		for _, s := range []*pairtest.Side{a, b} {
			do(t, s, "rpush planned:1 "+s.ID)
			do(t, s, "rpush logged:1 "+s.ID)
		}
		stop := link()
		ends := func(code int, words string) result {
			t.Helper()
			r := command(t, words)
			if r.code != code {
				t.Fatalf("%s: %+v, want exit code %d", words, r, code)
			}
			return r
		}
		bothHave := func(key, item string) {
			t.Helper()
			testkit.Eventually(t, key+" of "+item, func() bool {
				return do(t, a, "lindex "+key+" 0") == item && do(t, b, "lindex "+key+" 0") == item
			})
		}
		dir := t.TempDir()
		ends(1, "diff --namespace shop --table planned --a "+a.GRPC+" --b "+b.GRPC+" --plan "+dir+"/plan")
		apply := "apply " + dir + "/plan --through a --no-confirm"
		_, proposed, _ := strings.Cut(ends(2, apply).stderr, "such as: ")

		t.Setenv(direct.LoginsEnv, dir+"/logins")
		ends(2, "status --clusters "+a.GRPC) // the file is missing
		logins := strings.Replace(proposed, "PASSWORD", "of-a", 1) + b.Client.Options().Addr + " repair of-repair\n"
		if err := os.WriteFile(dir+"/logins", []byte(logins), 0o600); err != nil {
			t.Fatal(err)
		}
		_, undo, _ := strings.Cut(ends(0, apply).stdout, "to undo it: zankv-repair ")
		bothHave("planned:1", "dc-b")
		ends(0, undo+" --through a --no-confirm")
		bothHave("planned:1", "dc-a")
		at := " --namespace shop --no-confirm --cluster " + a.GRPC
		ends(0, "conflicts apply --table logged --prefer there --other "+b.GRPC+at)
		bothHave("logged:1", "dc-b")

		stop()
		do(t, a, "set unsent v")
		ends(0, "loss --replay --survivor "+b.GRPC+at)
		if got := do(t, b, "get unsent"); got != "v" {
			t.Errorf("the replayed key is %q", got)
		}
	})
}
