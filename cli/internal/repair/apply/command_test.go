//zankv:test system
package apply

import (
	"slices"
	"testing"
)

func TestCommandText(t *testing.T) {
	c := NewCommand("HSET", []byte("a b"), []byte{0xff}, []byte(""))
	if got := c.String(); got != `HSET "a b" base64:/w== ""` {
		t.Error(got)
	}
	if got := c.Words(); !slices.Equal(got, []string{"HSET", "a b", "base64:/w==", ""}) {
		t.Errorf("%q", got)
	}
}
