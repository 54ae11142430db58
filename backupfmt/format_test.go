package backupfmt

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event/limits"
)

// The bytes are released: a change here is a change of the format.
func TestBytes(t *testing.T) {
	key := []byte("k1")
	for _, c := range []struct {
		h    Header
		body []byte
		want string
	}{
		{Header{"ns", "t", KV}, AppendString(nil, key, []byte("vv")), "00 00000002 6b31 00000002 7676"},
		{Header{"ns", "t", Hash}, AppendElements(nil, Hash, key, []Element{{Name: []byte("f"), Value: []byte("v")}, {Name: []byte("g")}}),
			"01 00000002 6b31 00000002 00000001 66 00000001 76 00000001 67 00000000"},
		{Header{"ns", "t", Set}, AppendElements(nil, Set, key, []Element{{Name: []byte("m")}}), "02 00000002 6b31 00000001 00000001 6d"},
		{Header{"ns", "t", ZSet}, AppendElements(nil, ZSet, key, []Element{{Name: []byte("m"), Score: -1.5}, {Name: []byte("n"), Score: math.Inf(1)}}),
			"03 00000002 6b31 00000002 00000001 6d 00000004 2d312e35 00000001 6e 00000004 2b496e66"},
		{Header{"ns", "t", List}, AppendElements(nil, List, key, []Element{{Name: []byte("i")}}), "04 00000002 6b31 00000001 00000001 69"},
		{Header{"ns", "t", Stream}, AppendElements(nil, Stream, key, []Element{{Value: []byte("s")}, {Name: []byte("g"), Value: []byte("v")}}),
			"05 00000002 6b31 00000002 00000000 00000001 73 00000001 67 00000001 76"},
	} {
		want := "5a414e4b56 3030303" + map[bool]string{true: "2", false: "1"}[c.h.Type == Stream] + " 00000002 6e73 00000001 74 " + c.want
		if got := hex.EncodeToString(append(AppendHeader(nil, &c.h), c.body...)); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%s: got %s, want %s", c.h.Type, got, want)
		}
	}
	f := Facts{ExpireAt: 0x0102, Version: 0x0304, Cluster: 5, Bitmap: true}
	want := "17 1a86f347 07 0000000000000102 0000000000000304 0005"
	if got := hex.EncodeToString(AppendFacts(nil, key, &f)); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("facts: got %s, want %s", got, want)
	}
}

func TestMaxBytes(t *testing.T) {
	if maxLength != limits.MaxEvent {
		t.Errorf("an event may have %d bytes, a stream's row in a file %d", limits.MaxEvent, maxLength)
	}
	if MaxBytes != limits.Value {
		t.Errorf("a store accepts values of %d bytes, the reader %d", limits.Value, MaxBytes)
	}
}

// content is a file's content as a reader should see it: keys in the order of their first record.
type content struct {
	keys     []string
	elements map[string][]string
}

func (c *content) add(r *Record, t Type) {
	key := string(r.Key)
	if _, ok := c.elements[key]; !ok {
		c.keys = append(c.keys, key)
		c.elements[key] = nil
	}
	if t == KV {
		c.elements[key] = append(c.elements[key], string(r.Value))
	}
	for _, e := range r.Elements {
		c.elements[key] = append(c.elements[key], fmt.Sprintf("%q %q %v", e.Name, e.Value, e.Score))
	}
}

func randomBytes(r *rand.Rand, most int) []byte {
	b := make([]byte, r.IntN(most+1))
	for i := range b {
		b[i] = "ab:\x00\xff"[r.IntN(5)]
	}
	return b
}

// randomFile returns a file of random records, the offsets at which records end, and its content.
func randomFile(r *rand.Rand) (h Header, file []byte, ends map[int]bool, want content) {
	h = Header{Namespace: string(randomBytes(r, 4)), Table: string(randomBytes(r, 4)), Type: Types[r.IntN(len(Types))]}
	file = AppendHeader(nil, &h)
	ends, want.elements = map[int]bool{len(file): true}, map[string][]string{}
	for i := range r.IntN(12) {
		rec := Record{Key: fmt.Appendf(nil, "%d%s", i/2*2, randomBytes(r, 3))} // some collections continue
		if h.Type == KV {
			rec.Value = randomBytes(r, 20)
			if r.IntN(20) == 0 {
				rec.Value = bytes.Repeat([]byte{'v'}, 3*step+1)
			}
			file = AppendString(file, rec.Key, rec.Value)
		} else {
			n := 1 + r.IntN(5)
			if r.IntN(40) == 0 {
				n = 2*pieceElements + 1
			}
			for range n {
				e := Element{Name: randomBytes(r, 5)}
				switch h.Type {
				case Hash:
					e.Value = randomBytes(r, 5)
				case ZSet:
					e.Score = math.Ldexp(r.Float64()-0.5, r.IntN(200)-100)
				}
				rec.Elements = append(rec.Elements, e)
			}
			file = AppendElements(file, h.Type, rec.Key, rec.Elements)
		}
		want.add(&rec, h.Type)
		ends[len(file)] = true
	}
	return h, file, ends, want
}

func read(in io.Reader, name string) (h Header, got content, err error) {
	got.elements = map[string][]string{}
	r, err := NewReader(in, name)
	if err != nil {
		return h, got, err
	}
	for {
		rec, err := r.Next()
		if err == io.EOF {
			return *r.Header(), got, nil
		}
		if err != nil {
			return *r.Header(), got, err
		}
		got.add(rec, r.Header().Type)
	}
}

//zankv:test system
func TestReadWhatWasWritten(t *testing.T) {
	seed := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 300)) {
		r := rand.New(rand.NewPCG(seed, i))
		h, file, ends, want := randomFile(r)
		in := io.Reader(bytes.NewReader(file))
		if r.IntN(2) == 0 {
			in = iotest.HalfReader(in)
		}
		gotHeader, got, err := read(in, "file")
		if err != nil || gotHeader != h || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d, file %d: %+v, %v\ngot  %.500q\nwant %.500q", seed, i, gotHeader, err, got, want)
		}
		// A file that ends early is damaged, unless it ends between two records.
		end := r.IntN(len(file))
		_, _, err = read(bytes.NewReader(file[:end]), "file")
		bad, ok := errors.AsType[*Error](err)
		switch {
		case ends[end]:
			if err != nil {
				t.Fatalf("seed %d, file %d: %d of %d bytes: %v", seed, i, end, len(file), err)
			}
		case !ok || bad.File != "file" || end >= 9 && (bad.Offset != int64(end) || !errors.Is(err, ErrCorrupt)):
			t.Fatalf("seed %d, file %d: %d of %d bytes: %v", seed, i, end, len(file), err)
		}
	}
}

func header(t byte) []byte {
	b := AppendHeader(nil, &Header{Namespace: "ns", Table: "t"})
	b[len(b)-1] = t
	return b
}

func TestTypeInDoubt(t *testing.T) {
	for _, c := range []struct {
		name   string
		number byte
		want   Type
		remark string
		err    string
	}{
		{"list:2026-12-23:ns:t.db", 4, List, "", ""},
		{"list:2026-12-23:ns:t.db", 2, List, "type 2 in the header is the original tool's number for list", ""},
		{"set:2026-12-23:ns:t.db", 3, Set, "type 3 in the header is the original tool's number for set", ""},
		{"zset:2026-12-23:ns:t.db", 4, ZSet, "type 4 in the header is the original tool's number for zset", ""},
		{"zset:2026-12-23:ns:t.db", 3, ZSet, "", ""},
		{"hash:2026-12-23:ns:t.db", 1, Hash, "", ""},
		{"old.db", 3, ZSet, "the name doesn't say the type, so the header does: zset", ""},
		{"set:2026-12-23:ns:t.db", 4, 0, "", "at offset 20: damaged: the name says set, but type 4 in the header is list"},
		{"old.db", 6, 0, "", "at offset 20: damaged: there is no type 6"},
	} {
		r, err := NewReader(bytes.NewReader(header(c.number)), c.name)
		switch {
		case c.err != "":
			if err == nil || !strings.Contains(err.Error(), c.name+": "+c.err) {
				t.Errorf("%s with %d: %v", c.name, c.number, err)
			}
		case err != nil || r.Header().Type != c.want || (r.Remark() == "") != (c.remark == "") || !strings.Contains(r.Remark(), c.remark):
			t.Errorf("%s with %d: %+v, %v", c.name, c.number, r, err)
		}
	}
}

func TestRefuse(t *testing.T) {
	score := AppendElements(header(3), ZSet, []byte("k"), []Element{{Name: []byte("m"), Score: 1}})
	score[len(score)-1] = 'x'
	for what, c := range map[string]struct {
		file []byte
		err  error
		text string
	}{
		"empty":             {nil, ErrForeign, "x: at offset 0: "},
		"another file":      {[]byte("PNG and so on"), ErrForeign, "x: at offset 0: "},
		"a newer version":   {append([]byte("ZANKV0003"), header(0)[9:]...), ErrVersion, `x: at offset 5: unknown version "0003"`},
		"a huge length":     {append(header(0), 0xff, 0xff, 0xff, 0xff, 'k'), ErrCorrupt, "x: at offset 21: damaged: a length of 4294967295 bytes"},
		"a missing element": {append(header(2), 0, 0, 0, 1, 'k', 0, 0, 0, 0), ErrCorrupt, "x: at offset 26: damaged: a set without elements"},
		"zeros":             {append(header(0), make([]byte, 4096)...), ErrCorrupt, "x: at offset 29: damaged: nothing but zeros"},
		"no score":          {score, ErrCorrupt, `x: at offset 35: damaged: "x" is no score`},
	} {
		if _, _, err := read(bytes.NewReader(c.file), "x"); !errors.Is(err, c.err) || !strings.HasPrefix(err.Error(), c.text) {
			t.Errorf("%s: %v", what, err)
		}
	}
	broken := errors.New("input/output error")
	if _, _, err := read(io.MultiReader(bytes.NewReader(header(0)), iotest.ErrReader(broken)), "x"); !errors.Is(err, broken) {
		t.Errorf("a bad disk: %v", err)
	}
}

// A length that a few bytes claim costs no memory, and neither does a large collection.
func TestMemory(t *testing.T) {
	claim := append(header(0), 0, 0, 0, 1, 'k', 1, 0xff, 0xff, 0xff)
	var items []byte
	items = append(append(items, header(4)...), 0, 0, 0, 1, 'k', 0, 0x10, 0, 0) // 2^20 empty items
	items = append(items, make([]byte, 4<<20)...)
	for what, file := range map[string][]byte{"a claimed value": claim, "a long list": items} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, err := NewReader(bytes.NewReader(file), "x")
		n := 0
		for err == nil {
			var rec *Record
			if rec, err = r.Next(); err == nil {
				n += len(rec.Elements)
			}
		}
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > 2<<20 {
			t.Errorf("%s: %d bytes were allocated", what, got)
		}
		if what == "a long list" && (n != 1<<20 || err != io.EOF) {
			t.Errorf("%s: %d items, %v", what, n, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	for i := range uint64(20) {
		_, file, _, _ := randomFile(rand.New(rand.NewPCG(1, i)))
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, _, err := read(bytes.NewReader(file), "x"); err != nil {
			if bad, ok := errors.AsType[*Error](err); !ok || bad.Offset > int64(len(file)) {
				t.Errorf("%v", err)
			}
		}
	})
}
