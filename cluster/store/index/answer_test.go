//zankv:test norace
package index

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
)

func TestMerge(t *testing.T) {
	hit := func(key, term string) Hit { return Hit{Key: []byte(key), Term: []byte(term), Missing: term == "-"} }
	answers := []Answer{
		{Total: 7, Hits: []Hit{hit("d", ""), hit("c", "1"), hit("a", "-")}},
		{},
		{Total: 3, Hits: []Hit{hit("b", "1"), hit("e", "2"), hit("f", "-")}},
	}
	for want, r := range map[string]Request{
		"d0 b2 c0 e2 a0 f2 ": {Limit: 10},
		"e2 b2 c0 d0 a0 f2 ": {Limit: 10, Descending: true},
		"b2 c0 ":             {Offset: 1, Limit: 2},
		"":                   {Offset: 9, Limit: 2},
	} {
		page, total := r.Merge(answers)
		got := ""
		for _, h := range page {
			got += fmt.Sprintf("%s%d ", h.Key, h.Partition)
		}
		if got != want || total != 10 {
			t.Errorf("got %q of %d, want %q of 10", got, total, want)
		}
	}
}

var (
	someShare  = Share{Bytes: 1 << 30, Skip: 3, Keys: [][]byte{{}, {0, 1}}, Walk: true, From: []byte("k")}
	someAnswer = Answer{Outcome: Complete, Name: "i", ID: math.MaxUint64, Total: 1 << 40, Hits: []Hit{
		{Key: []byte("a"), Term: []byte{0}, Body: []byte("body")},
		{Key: []byte{}, Term: []byte{}, Missing: true, Body: []byte{}},
	}}
)

func checkWire[T any](t *testing.T, want T, p []byte, golden string, decode func([]byte) (T, error)) {
	if got, err := decode(p); err != nil || !reflect.DeepEqual(got, want) || fmt.Sprintf("%x", p) != golden {
		t.Errorf("%x decodes to %+v, %v; want %s and %+v", p, got, err, golden, want)
	}
	for n := range len(p) + 2 {
		if _, err := decode(append(p, 0)[:n]); n != len(p) && !errors.Is(err, ErrGarbled) {
			t.Errorf("%d bytes of %x: %v", n, p, err)
		}
	}
}

func TestWire(t *testing.T) {
	checkWire(t, someShare, someShare.Append(nil), "8080808004"+"03"+"0200020001"+"01"+"016b", DecodeShare)
	checkWire(t, someAnswer, someAnswer.Append(nil),
		"01"+"0169"+"ffffffffffffffffff01"+"808080808020"+"02"+"016101000004626f6479"+"00000100", DecodeAnswer)
	if _, err := DecodeAnswer((&Answer{Outcome: TooSlow + 1}).Append(nil)); !errors.Is(err, ErrGarbled) {
		t.Errorf("an unknown outcome: %v", err)
	}
}
