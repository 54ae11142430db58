//zankv:test system
package parquet

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/sink/sinktest"
)

func sinkAt(t *testing.T, uri string) *Sink {
	t.Helper()
	s, err := New(&changefeed.Spec{ID: "f", SinkURI: uri, Format: changefeed.JSON})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func rowsOf(t *testing.T, file []byte) []row {
	t.Helper()
	rows, err := parquet.Read[row](bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// The files of a real server have each line once and in order, whatever happens to their owners.
//
//zankv:test release
func TestOwners(t *testing.T) {
	server := s3test.Start(t)
	sinktest.Run(t, sinktest.Kind{
		Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return New(s) },
		New: func(t *testing.T) (string, func() [][]byte) {
			uri := server.URI(t.Name()+"/{cluster}") + "&format=parquet&upload-every=1ms"
			b, err := s3.Open(sinkAt(t, uri).folder("dc-a", "default", 3), 0)
			if err != nil {
				t.Fatal(err)
			}
			var lines [][]byte
			read := 0
			return uri, func() [][]byte {
				files, err := b.List(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				for ; read < len(files); read++ {
					file, err := b.Read(t.Context(), name(uint64(read+1)), maxBytes)
					if err != nil {
						t.Fatal(err)
					}
					for _, r := range rowsOf(t, file) {
						lines = append(lines, r.Line)
					}
				}
				return lines
			}
		},
	})
}

// A takeover says what is wrong with the bucket or with its last file.
//
//zankv:test release
func TestTakeovers(t *testing.T) {
	server := s3test.Start(t)
	uri := server.URI("lake") + "&format=parquet"
	sink := sinkAt(t, uri)
	open := func(epoch uint64) (changefeed.Resume, changefeed.Code) {
		w, err := sink.Open(t.Context(), changefeed.Target{Spec: &changefeed.Spec{ID: "f", Namespace: "default"}, Cluster: "dc-a", Epoch: epoch})
		if problem, ok := errors.AsType[*changefeed.Error](err); ok {
			return changefeed.Resume{}, problem.Code
		}
		defer w.Close()
		return w.Resume(), ""
	}
	b, err := s3.Open(sink.folder("dc-a", "default", 0), 0)
	if err != nil {
		t.Fatal(err)
	}
	put := func(number uint64, content []byte, err error) {
		if err = errors.Join(err, b.Create(t.Context(), name(number), content)); err != nil {
			t.Fatal(err)
		}
	}
	file, err := encode(origin{epoch: 7, rows: 4}, nil)
	put(5, file, err)
	if _, code := open(6); code != changefeed.CodeFenced {
		t.Errorf("an earlier owner: %q", code)
	}
	if r, code := open(8); code != "" || r.Known || !r.Expired {
		t.Errorf("without the last rows: %+v, %q", r, code)
	}
	put(7, []byte("something else"), nil)
	if _, code := open(9); code != changefeed.CodeSinkDiverged {
		t.Errorf("a foreign file: %q", code)
	}
	if err := sink.Check(t.Context(), "dc-a", "default", 1); err != nil {
		t.Error(err)
	}
	if err := sinkAt(t, strings.Replace(uri, "s3://", "s3://no", 1)).Check(t.Context(), "dc-a", "default", 1); err == nil {
		t.Error("a missing bucket passes the check")
	}
}

func TestColumns(t *testing.T) {
	st := &event.Stamp{Cluster: "dc-a", Namespace: "default", Partition: 3, Position: event.Position{Term: 2, Index: 7}}
	ev := &event.Event{Time: 5e6, Mutations: []event.Mutation{
		{Op: event.OpSet, Type: event.TypeString, Key: []byte("users:1"), Value: []byte("\xff")},
		{Op: event.OpDel, Type: event.TypeHash, Key: []byte("t:\xff")},
		{Op: event.OpDel, Type: event.TypeSet, Key: []byte("alone")},
	}}
	var messages []message.Message
	for i := range ev.Mutations {
		line := event.AppendJSON(nil, st, ev, i, nil)
		messages = append(messages, message.Message{Kind: message.Change, Position: st.Position, Seq: uint32(i), Value: line[:len(line)-1]})
	}
	file, err := encode(origin{}, messages)
	if err != nil {
		t.Fatal(err)
	}
	want := []row{
		{"dc-a", "default", 3, "2-7", 7, 0, 5e3, "change", "set", "string", "users", "users:1", "", messages[0].Value},
		{"dc-a", "default", 3, "2-7", 7, 1, 5e3, "change", "del", "hash", "", "dDr/", "base64", messages[1].Value},
		{"dc-a", "default", 3, "2-7", 7, 2, 5e3, "change", "del", "set", "", "alone", "", messages[2].Value},
	}
	if got := rowsOf(t, file); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
