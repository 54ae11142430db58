package backupfmt

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestName(t *testing.T) {
	for _, c := range []struct {
		name Name
		want string
	}{
		{Name{Type: Hash, Date: "2026-12-23", Namespace: "default", Table: "users"}, "hash:2026-12-23:default:users.db"},
		{Name{Type: KV, Date: "2026-12-23", Namespace: "default", Table: "a-b_C.9"}, "kv:2026-12-23:default:a-b_C.9.db"},
		{Name{Type: KV, Date: "2026-12-23", Namespace: "default"}, "kv:2026-12-23:default:.db"},
		{Name{Type: List, Date: "2026-12-23", Namespace: "n", Table: "../a b%\"\n\xff"}, "list:2026-12-23:n:..%2Fa%20b%25%22%0A%FF.db"},
	} {
		if got := c.name.String(); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
		if got, ok := ParseName(c.want); !ok || got != c.name {
			t.Errorf("%s: %+v, %v", c.want, got, ok)
		}
	}
	if got := FactsName("kv:2026-12-23:default:users.db"); got != "kv:2026-12-23:default:users.facts" {
		t.Error(got)
	}
}

func TestNotAName(t *testing.T) {
	for _, name := range []string{"", "x.db", "kv:2026-12-23:default:users", "kv:2026-13-23:default:users.db", "json:2026-12-23:default:users.db", "kv:2026-12-23:users.db"} {
		if n, ok := ParseName(name); ok {
			t.Errorf("%s: %+v", name, n)
		}
	}
}

// Every name is one path element of at most 255 printable bytes. It comes back exactly, or is
// marked as cut and differs from the name of every other table.
func TestRandomNames(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	names := map[string]Name{}
	for range 5000 {
		n := Name{Type: Types[r.IntN(len(Types))], Date: "2026-12-23", Namespace: strings.Repeat("n", r.IntN(256)), Table: string(randomBytes(r, 4))}
		if r.IntN(2) == 0 {
			n.Table = strings.Repeat(n.Table, r.IntN(200)) + string(randomBytes(r, 2))
		}
		name := n.String()
		odd := func(c rune) bool {
			return c > unicode.MaxASCII || !unicode.IsPrint(c) || strings.ContainsRune(`/\ "'`, c)
		}
		if len(name) > 255 || len(FactsName(name)) > 255 || filepath.Base(name) != name || strings.ContainsFunc(name, odd) {
			t.Fatalf("seed %d: %+v: %s", seed, n, name)
		}
		got, ok := ParseName(name)
		if !ok || !got.Cut && got != n || got.Cut && (len(name) < 200 || !strings.HasPrefix(n.Table, got.Table)) {
			t.Fatalf("seed %d: %+v: %s: got %+v, %v", seed, n, name, got, ok)
		}
		if other, there := names[name]; there && other != n {
			t.Fatalf("seed %d: %+v and %+v are both %s", seed, n, other, name)
		}
		names[name] = n
	}
}
