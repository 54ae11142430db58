package rdb

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// small returns a file with a string that expires, and a hash that was flushed in its middle.
func small(t *testing.T) []byte {
	t.Helper()
	var out bytes.Buffer
	f := NewFile(&out)
	f.Key([]byte("s"), 0x0102, event.TypeString, 1)
	f.String([]byte("v"))
	f.Key([]byte("h"), 0, event.TypeHash, 1)
	f.String([]byte("f"))
	err := f.Flush()
	f.String([]byte("w"))
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestFile(t *testing.T) {
	got := small(t)
	want := "524544495330303039 fe00 fc0201000000000000 00 0173 0176 04 0168 01 0166 0177 ff"
	body := got[:len(got)-8]
	if hex.EncodeToString(body) != strings.ReplaceAll(want, " ", "") || binary.LittleEndian.Uint64(got[len(body):]) != checksum(body) {
		t.Errorf("%x", got)
	}
}

func each(file []byte) (keys string, err error) {
	err = Each(file, 1<<20, func(k *Key) error {
		keys += fmt.Sprintf("%d %s %d %s %q %v;", k.Database, k.Name, k.ExpireAt, k.Type, k.String, k.Items)
		return nil
	}, func(code []byte) { keys += "function " + string(code) + ";" })
	return keys, err
}

func TestEach(t *testing.T) {
	file := small(t)
	const want = `0 s 258 string "v" [];0 h 0 hash "" [{[102] [119] 0}];`
	if got, err := each(file); err != nil || got != want {
		t.Errorf("%s, %v", got, err)
	}
	// Every other opcode is passed over, except for functions.
	more := append([]byte("REDIS0012"), opAux, 1, 'a', 1, 'b', opFunction, 1, 'f', opDatabase, 0, opResize, 2, 1, opSlotInfo, 1, 2, 3, opIdle, 5, opFrequency, 7)
	more = append(append(more, file[11:len(file)-8]...), make([]byte, 8)...)
	if got, err := each(more); err != nil || got != "function f;"+want {
		t.Errorf("%s, %v", got, err)
	}
	for n := range file {
		_, err := each(file[:n])
		if bad, ok := errors.AsType[*FileError](err); !ok || !errors.Is(err, ErrFormat) || bad.Offset > int64(n) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	file[24]++
	if _, err := each(file); !errors.Is(err, ErrChecksum) {
		t.Errorf("an altered byte: %v", err)
	}
	stop := errors.New("stop")
	if err := Each(file, 1, func(*Key) error { return stop }, nil); err != stop {
		t.Error(err)
	}
}

// A file whose numbers of items were filled in later reads like any other.
func TestOpen(t *testing.T) {
	var file bytes.Buffer
	out := NewFile(&file)
	late := map[int64][]byte{}
	for _, flushed := range []bool{false, true} {
		at := out.Open([]byte(fmt.Sprint(flushed)), 0, event.TypeSet, false)
		out.String([]byte("a"))
		if flushed {
			if err := out.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		out.String([]byte("b"))
		if bytes := out.Count(at, 2); bytes != nil {
			late[at] = bytes
		}
	}
	if err := out.Close(); err != nil || len(late) != 1 {
		t.Fatal(late, err)
	}
	b := file.Bytes()
	for at, bytes := range late {
		copy(b[at:], bytes)
	}
	var sum Checksum
	_, _ = sum.Write(b[:len(b)-8])
	b = sum.Append(b[:len(b)-8])
	const want = `0 false 0 set "" [{[97] [] 0} {[98] [] 0}];0 true 0 set "" [{[97] [] 0} {[98] [] 0}];`
	if got, err := each(b); err != nil || got != want {
		t.Errorf("%s, %v", got, err)
	}
}

func TestFunctions(t *testing.T) {
	want := []string{"#!lua name=a\n", "b"}
	payload := AppendFunctions(nil, want)
	if got, err := Functions(payload, 100); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
	for i := range payload {
		if got, err := Functions(payload[:i], 100); !errors.Is(err, ErrChecksum) {
			t.Errorf("%d bytes: %q, %v", i, got, err)
		}
	}
	if got, err := Functions(Begin(nil, event.TypeSet, 0).End(), 100); !errors.Is(err, ErrFormat) {
		t.Errorf("a set: %q, %v", got, err)
	}
}

func FuzzEach(f *testing.F) {
	f.Add([]byte("REDIS0009\xfe\x00\x00\x01s\x01v\xff"))
	f.Fuzz(func(_ *testing.T, file []byte) { each(file) })
}

// However a file arrives, a Scanner visits what Each does.
func TestScannerOfGrowingFile(t *testing.T) {
	for _, name := range []string{"redis8.rdb", "valkey9.rdb", "foreign.rdb"} {
		file, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		scan := func(file []byte, step int) (string, error) {
			var all strings.Builder
			s := Scanner{Limit: 1 << 20, Library: func(code []byte) { all.Write(code) }, Visit: func(k *Key) error {
				fmt.Fprintln(&all, k.Database, k.Name, k.ExpireAt, k.Type, k.String, k.Items, k.Foreign, k.Keyless)
				return nil
			}}
			for n := 0; step > 0 && n <= len(file); n += step {
				if err := s.Advance(file[:n:n]); err != nil {
					t.Fatal(err)
				}
			}
			if step == 1 && s.Offset() != int64(len(file))-9 {
				t.Errorf("%s: only %d of %d bytes were read before the end", name, s.Offset(), len(file))
			}
			err := s.Finish(file)
			return all.String(), err
		}
		want, _ := scan(file, 0)
		for _, step := range []int{1, 97} {
			if got, err := scan(file, step); got != want || err != nil {
				t.Errorf("%s in steps of %d: %v, or other keys", name, step, err)
			}
		}
		file[len(file)-1] ^= 1
		if _, err := scan(file, 97); !errors.Is(err, ErrChecksum) {
			t.Errorf("%s with a wrong checksum: %v", name, err)
		}
	}
}
