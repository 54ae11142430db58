package intake

import (
	"bytes"
	"reflect"
	"testing"
)

// Progress within a key is read as it was written. Earlier releases, which know no length, continue
// after the same element.
func TestKeyProgress(t *testing.T) {
	segment, next := []byte{0, 0, 1, 255}, []byte{0, 0, 2, 0}
	for _, w := range []keyProgress{
		{key: []byte("hash"), found: 3, sub: []byte("field"), hasSub: true, length: bitmapLength{1, true}},
		{key: []byte("hash"), found: 1, sub: []byte{}},
		{key: []byte{}, sub: []byte{}, hasSub: true},
		{key: []byte("bits"), found: 15, sub: segment, hasSub: true, length: bitmapLength{1<<40 + 1, true}},
		{key: []byte("hash over bits"), sub: []byte("field"), hasSub: true, length: bitmapLength{1 << 20, true}},
		{key: []byte("bits"), sub: []byte{}, length: bitmapLength{0, true}},
	} {
		b := w.append()
		if got, err := parseWithin(b); err != nil || !reflect.DeepEqual(got, w) {
			t.Errorf("%+v became %+v, %v", w, got, err)
		}
		old := b[1+len(w.key)+1:]
		if string(w.key) == "bits" && w.hasSub && (bytes.Compare(old, segment) < 0 || bytes.Compare(old, next) >= 0) {
			t.Errorf("an earlier release continues after % x, want % x", old, segment)
		}
	}
}
