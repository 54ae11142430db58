package apply

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/rdb"
)

func TestLackingItems(t *testing.T) {
	items := func(text string) (all []rdb.Item) {
		for word := range strings.FieldsSeq(text) {
			all = append(all, rdb.Item{Name: []byte(word)})
		}
		return all
	}
	for _, c := range []struct{ lost, has, want string }{
		{"a b c", "a z", "RPUSH k b;RPUSH k c;"},
		{"c b a", "z a", "LPUSH k b;LPUSH k c;"},
		{"a a a", "a", "RPUSH k a;RPUSH k a;"},
		{"a b", "", "RPUSH k a;RPUSH k b;"},
		{"a b", "b x a", ""},
	} {
		got := ""
		for _, cmd := range lackingItems([]byte("k"), items(c.lost), items(c.has)) {
			got += cmd.String() + ";"
		}
		if got != c.want {
			t.Errorf("%q without %q: got %q, want %q", c.lost, c.has, got, c.want)
		}
	}
}

func TestLineQuotesAsRedisCLI(t *testing.T) {
	if got, want := NewCommand("RPUSH", "a b", "\"\\\n\xffé", "").Line(),
		`RPUSH "a b" "\"\\\x0a\xff\xc3\xa9" ""`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
