//zankv:test system
package compare

import "testing"

// A shortened text ends with a whole character, and other bytes are cut anywhere.
func TestClip(t *testing.T) {
	for _, c := range []struct {
		text string
		most int
		want string
	}{{"abc", 3, "abc"}, {"abc", 2, "ab"}, {"a日本", 4, "a日"}, {"a日本", 6, "a日"}, {"日本", 2, ""}, {"\xff\xff\xff\xff\xff\xff", 5, "\xff\xff\xff\xff\xff"}, {"abc", -1, ""}} {
		if got := string(Clip([]byte(c.text), c.most)); got != c.want {
			t.Errorf("%q in %d bytes: %q, want %q", c.text, c.most, got, c.want)
		}
	}
}
