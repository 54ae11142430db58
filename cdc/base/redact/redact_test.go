package redact

import (
	"fmt"
	"testing"
)

func TestData(t *testing.T) {
	for _, key := range []string{"users:42", `a" secret "b`, `ends with \`, "\xff\n\x00ü"} {
		for _, verb := range []string{"%q", "%.3q", "%x", "% x"} {
			if got := Data(fmt.Sprintf("key "+verb+" in 000012.sst at 2-17", key)); got != "key … in 000012.sst at 2-17" {
				t.Errorf("%q by %s: got %s", key, verb, got)
			}
		}
	}
	if got := Data(`key "cut o`); got != "key …" {
		t.Errorf("got %s", got)
	}
}
