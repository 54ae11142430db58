package rdb

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// Payloads of Redis 8.6.2.
var fieldPayloads = map[string]string{
	"packed":  "1900d8c32cbb0300001d1d00000006008161020101f400d8c32cbb0300000981620202010001ff0d002c7bc42f6e05758d",
	"a table": "1800d8c32cbb03000002010161c001000162c3094046017878e039000178780d004c153f94bff456d7",
}

func TestFieldsOfRedis(t *testing.T) {
	for name, text := range fieldPayloads {
		payload, _ := hex.DecodeString(text)
		v, err := Decode(payload, 1<<20)
		if err != nil || v.Type != event.TypeHash || len(v.Items) != 2 {
			t.Fatalf("%s: %+v, %v", name, v, err)
		}
		for _, item := range v.Items {
			if want := map[string]float64{"a": 4102444800000, "b": 0}[string(item.Name)]; item.Score != want {
				t.Errorf("%s: field %s expires at %v, want %v", name, item.Name, item.Score, want)
			}
		}
	}
}

// Redis 8.6.2 restores what Writer writes, with the same expiries.
func TestFieldsComeBack(t *testing.T) {
	want := []Item{{Name: []byte("a"), Value: []byte("1"), Score: 5}, {Name: []byte("b"), Value: []byte("2")}, {Name: []byte("c"), Value: []byte("3"), Score: event.MaxFieldExpiry}}
	w := BeginFields(nil, uint64(len(want)))
	for i := range want {
		w.Item(event.TypeHash, want[i].Name, want[i].Value, want[i].Score)
	}
	payload := w.End()
	if v, err := Decode(payload, 1<<20); err != nil || !reflect.DeepEqual(v.Items, want) {
		t.Fatalf("%+v, %v", v.Items, err)
	}
	for i := range len(payload) - footer {
		cut := &Writer{buf: append([]byte{}, payload[:i]...)}
		if v, err := Decode(cut.End(), 1<<20); err == nil {
			t.Errorf("%d bytes are accepted: %+v", i, v)
		}
	}
}

func TestImpossibleExpiries(t *testing.T) {
	for _, first := range []byte{0x7f, 0xff} {
		w := BeginFields(nil, 1)
		w.buf[8] = first
		w.Item(event.TypeHash, []byte("a"), []byte("1"), 5)
		if _, err := Decode(w.End(), 1<<20); !errors.Is(err, ErrFormat) {
			t.Errorf("a first expiry of %#x…: %v", first, err)
		}
	}
}
