package event

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// escapeByRune is the plain statement of what appendEscaped does.
func escapeByRune(s string) string {
	var b strings.Builder
	for _, r := range s {
		switch i := strings.IndexRune("\"\\\n\r\t", r); {
		case i >= 0:
			b.WriteString(`\` + `"\nrt`[i:i+1])
		case r < 0x20 || r >= 0x7F && r < 0xA0:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// The texts are longer than a piece, and some consist of the longest escapes alone.
func TestEscapesOfLongTexts(t *testing.T) {
	alphabet := []rune("\x00\x1f\"a\\\n\r\t\x7f\u0080\u009f\u00a0°é€𝄞 bcdefghijklmnop")
	r := rand.New(rand.NewPCG(1, 1))
	for range 3000 {
		from := r.IntN(len(alphabet))
		letters := alphabet[from:][:1+r.IntN(len(alphabet)-from)]
		runes := make([]rune, r.IntN(300))
		for i := range runes {
			runes[i] = letters[r.IntN(len(letters))]
		}
		text := string(runes)
		want := "before" + escapeByRune(text)
		if got := string(appendEscaped([]byte("before"), text)); got != want {
			t.Fatalf("%q: got %s, want %s", text, got, want)
		}
		if got := string(appendEscaped([]byte("before"), []byte(text))); got != want {
			t.Fatalf("%q as bytes: got %s, want %s", text, got, want)
		}
	}
}
