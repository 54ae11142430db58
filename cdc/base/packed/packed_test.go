package packed

import (
	"bytes"
	"crypto/rand"
	"testing"
)

func TestThereAndBack(t *testing.T) {
	plain := bytes.Repeat([]byte("a record "), 1000)
	data, ok := Compress([]byte("left over"), plain)
	if got, err := Expand(data, len(plain)); !ok || len(data) > len(plain)/10 || err != nil || !bytes.Equal(got, plain) {
		t.Fatalf("%d of %d bytes, %v: %v", len(data), len(plain), ok, err)
	}
	for _, size := range []int{len(plain) - 1, len(plain) + 1} {
		if _, err := Expand(data, size); err == nil {
			t.Errorf("%d bytes pass for %d", len(plain), size)
		}
	}
}

func TestNothingToSave(t *testing.T) {
	noise := make([]byte, 4096)
	rand.Read(noise)
	for _, plain := range [][]byte{nil, make([]byte, leastBytes-1), noise} {
		if data, ok := Compress(nil, plain); ok {
			t.Errorf("%d bytes became %d", len(plain), len(data))
		}
	}
}
