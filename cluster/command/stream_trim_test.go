package command_test

import (
	"bytes"
	"fmt"
	"testing"
)

// TestTrimInPages trims more entries than one event removes.
//
//zankv:test system
func TestTrimInPages(t *testing.T) {
	const entries = 30_250
	full := newExecutor(t)
	for i := range entries {
		full.Do([]byte("xadd"), []byte("s"), fmt.Appendf(nil, "%d-1", i+1), []byte("f"), []byte("v"))
	}
	_, dump, _ := bytes.Cut(full.Do(words("dump s")...), []byte("\r\n"))
	dump = dump[:len(dump)-2]
	for _, c := range []struct {
		line, reply string
		left        int
	}{
		{"xtrim s maxlen 7", fmt.Sprintf(":%d\r\n", entries-7), 7},
		{"xtrim s maxlen = 0", fmt.Sprintf(":%d\r\n", entries), 0},
		{"xtrim s maxlen 10250", ":20000\r\n", 10_250},
		{"xtrim s minid 20002", ":20001\r\n", entries - 20_001},
		{"xtrim s maxlen ~ 1000", ":10000\r\n", entries - 10_000},
		{"xtrim s maxlen ~ 1000 limit 25050", ":25000\r\n", entries - 25_000},
		{"xtrim s maxlen ~ 1000 limit 0", ":29200\r\n", 1050},
		{"xadd s maxlen 7 999999-1 f v", "$8\r\n999999-1\r\n", 7},
		{"xadd s minid 30250 999999-1 f v", "$8\r\n999999-1\r\n", 2},
		{"xadd s maxlen 0 999999-1 f v", "$8\r\n999999-1\r\n", 0},
	} {
		e := newExecutor(t)
		if got := string(e.Do([]byte("restore"), []byte("s"), []byte("0"), dump)); got != "+OK\r\n" {
			t.Fatalf("RESTORE replies %q", got)
		}
		do(t, e, c.line, c.reply)
		do(t, e, "xlen s", fmt.Sprintf(":%d\r\n", c.left))
		if n := len(e.Store.Emitted); n > 1 {
			t.Errorf("%s: the last page has %d mutations", c.line, n)
		}
		got := string(e.Do(words("xrange s - +")...))
		if want := fmt.Sprintf("*%d\r\n", c.left); len(got) < len(want) || got[:len(want)] != want {
			t.Errorf("%s: XRANGE replies %.20q, want %q", c.line, got, want)
		}
		if n := len(e.Store.Collection("s")); n != c.left+1 {
			t.Errorf("%s: %d rows are left, want %d and the anchor", c.line, n, c.left)
		}
	}
}
