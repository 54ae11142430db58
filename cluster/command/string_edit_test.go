package command_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// TestEditsOfLongStrings runs random APPENDs and SETRANGEs on strings around the length from which
// they are stored in segments. It compares the string with a model, and the size of each mutation
// with that of the written part.
func TestEditsOfLongStrings(t *testing.T) {
	for _, replicates := range []bool{false, true} {
		t.Run(fmt.Sprintf("replicates=%t", replicates), func(t *testing.T) {
			draw := rand.New(rand.NewPCG(testkit.Seed(t), 1))
			e := newExecutor(t)
			e.Replicates = replicates
			var model []byte
			for range 400 {
				part := bytes.Repeat([]byte{byte(draw.IntN(3))}, 1+draw.IntN([]int{5, 2000, 50_000}[draw.IntN(3)]))
				offset := len(model)
				switch draw.IntN(40) {
				case 0:
					e.Do([]byte("set"), []byte("k"), part)
					model = part
					continue
				case 1:
					e.Do(words("del k")...)
					model = nil
					continue
				}
				args := [][]byte{[]byte("append"), []byte("k"), part}
				if draw.IntN(2) == 0 {
					offset = draw.IntN(len(model) + 70_000)
					args = [][]byte{[]byte("setrange"), []byte("k"), fmt.Append(nil, offset), part}
				}
				segmented := e.Store.Rows()["k"].Type == event.TypeBitmap
				model = append(model, make([]byte, max(0, offset+len(part)-len(model)))...)
				copy(model[offset:], part)
				if got, want := string(e.Do(args...)), fmt.Sprintf(":%d\r\n", len(model)); got != want {
					t.Fatalf("%s of %d bytes at %d: %q, want %q", args[0], len(part), offset, got, want)
				}
				if m := onlyMutation(t, e); m != nil && segmented && m.Op == event.OpBits && len(m.Elements) > len(part)/event.SegmentBytes+3 {
					t.Fatalf("%s of %d bytes emits %d segments", args[0], len(part), len(m.Elements))
				}
				if want := fmt.Sprintf("$%d\r\n%s\r\n", len(model), model); string(e.Do(words("get k")...)) != want {
					t.Fatalf("the string differs after %s of %d bytes at %d", args[0], len(part), offset)
				}
			}
		})
	}
}

// TestAppendLogsTheTail: only the first APPEND to a long string logs all of it.
func TestAppendLogsTheTail(t *testing.T) {
	e := newExecutor(t)
	do(t, e, `set k "x"*100000`, "+OK\r\n")
	do(t, e, "expire k 100", ":1\r\n")
	do(t, e, "append k 1", ":100001\r\n")
	if m := onlyMutation(t, e); m == nil || m.Op != event.OpBits || !m.Whole || m.ExpireAt == 0 {
		t.Errorf("the first APPEND emitted %.200v", m)
	}
	do(t, e, "append k 2", ":100002\r\n")
	if m := onlyMutation(t, e); m == nil || m.Op != event.OpBits || m.Whole || len(m.Elements) != 1 || m.ExpireAt == 0 {
		t.Errorf("the second APPEND emitted %.200v", m)
	}
	do(t, e, "append k \"\"", ":100002\r\n")
	if m := onlyMutation(t, e); m != nil {
		t.Errorf("APPEND of nothing emitted %.200v", m)
	}
	do(t, e, "getrange k 99999 -1", "$3\r\nx12\r\n")
	do(t, e, "type k", "+string\r\n")
	do(t, e, "object encoding k", "$3\r\nraw\r\n")
}
