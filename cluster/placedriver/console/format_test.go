package console

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

func TestText(t *testing.T) {
	for in, want := range map[string]string{
		"users:42": "users:42", "<b>&": "<b>&", "grüße 你好": "grüße 你好", "": `""`, " a": `" a"`, `"a"`: `"\"a\""`,
		"a\nb": `"a\nb"`, "\xff": `"\xff"`, "a\u202eb": `"a\u202eb"`,
		"x" + strings.Repeat("é", 200): "x" + strings.Repeat("é", 127) + "… and 146 bytes",
	} {
		if got := text(in); got != want {
			t.Errorf("%.20q: got %s, want %s", in, got, want)
		}
	}
}

var awkwardKeys = []string{"k", "", "a b", `"a"`, "'", "`x`", `a\b`, "$(id);*", "-k", "\x00\xff\n", "~", "a\u202e"}

func TestTypedKeysComeBack(t *testing.T) {
	for _, key := range awkwardKeys {
		if got := keyOf(typed(key)); got != key {
			t.Errorf("%q is typed as %s, which is %q", key, typed(key), got)
		}
	}
}

func TestNumbers(t *testing.T) {
	got := strings.Join([]string{
		bytesize.Text(0), bytesize.Text(1536), bytesize.Text(300 << 30), rate(12340), seconds(-1), seconds(0.00025), seconds(0.0123),
		seconds(7.5), seconds(90), seconds(7260), seconds(3 * 86400), grouped("1234567"), grouped("123"),
	}, "|")
	const want = "0 B|1.5 KiB|300 GiB|12.3k|unknown|250 µs|12.3 ms|7.5 s|1 min|2 h 1 min|3 days|1,234,567|123"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
