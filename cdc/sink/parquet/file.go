package parquet

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// row is one line. The columns before line repeat the fields by which queries choose and sort.
type row struct {
	Cluster     string `parquet:"cluster,dict"`
	Namespace   string `parquet:"namespace,dict"`
	Partition   int32  `parquet:"partition"`
	Position    string `parquet:"position"`
	Index       int64  `parquet:"log_index"`
	Seq         int64  `parquet:"seq"`
	Time        int64  `parquet:"ts,timestamp(microsecond)"`
	Kind        string `parquet:"kind,dict"`
	Op          string `parquet:"op,optional,dict"`
	Type        string `parquet:"type,optional,dict"`
	Table       string `parquet:"table,optional,dict"`
	Key         string `parquet:"key,optional"`
	KeyEncoding string `parquet:"key_encoding,optional,dict"`
	Line        []byte `parquet:"line,json"`
}

// rowOf returns the row for a message and its parsed line. It borrows the message's value.
func rowOf(m *message.Message, l *event.Line) row {
	r := row{Cluster: l.Stamp.Cluster, Namespace: l.Stamp.Namespace, Partition: int32(l.Stamp.Partition), Position: m.Position.String(),
		Index: int64(m.Position.Index), Seq: int64(m.Seq), Time: l.Time / 1e3, Kind: string(m.Kind), Line: m.Value}
	change := &l.Mutation
	if change.Op == 0 {
		return r
	}
	r.Op, r.Type = change.Op.String(), change.Type.String()
	if change.Op != event.OpRange {
		r.setKey(change.Key)
	}
	return r
}

func (r *row) setKey(key []byte) {
	if !utf8.Valid(key) {
		r.Key, r.KeyEncoding = base64.StdEncoding.EncodeToString(key), "base64"
		return
	}
	r.Key = string(key)
	if table, ok := event.Table(key); ok {
		r.Table = string(table)
	}
}

// origin is what a file's metadata says.
type origin struct {
	epoch  uint64 // of the owner that wrote it
	rows   uint64 // number of the last file with rows, up to this one; 0 if there is none
	writer string // label.WriterOf the changefeed; "" in files of earlier releases
	state  string // stateLabels of the last row
}

const (
	epochKey  = "zankv.epoch"
	rowsKey   = "zankv.last-rows"
	writerKey = "zankv.changefeed"
	stateKey  = "zankv.last-state"
)

// encode returns a file with a row for each message.
func encode(of origin, messages []message.Message) ([]byte, error) {
	var file bytes.Buffer
	w := parquet.NewGenericWriter[row](&file, parquet.Compression(&parquet.Zstd), parquet.SkipPageBounds("line"),
		parquet.KeyValueMetadata(epochKey, strconv.FormatUint(of.epoch, 10)), parquet.KeyValueMetadata(rowsKey, strconv.FormatUint(of.rows, 10)))
	w.SetKeyValueMetadata(writerKey, of.writer)
	var p event.Parser
	var l event.Line
	rows := make([]row, len(messages))
	if of.state != "" {
		w.SetKeyValueMetadata(stateKey, of.state)
	}
	for i := range messages {
		if messages[i].Kind.OfStates() {
			if err := rows[i].setState(&messages[i], &l); err != nil {
				return nil, err
			}
			continue
		}
		if err := p.Parse(messages[i].Value, &l); err != nil {
			return nil, err
		}
		rows[i] = rowOf(&messages[i], &l)
	}
	if _, err := w.Write(rows); err != nil {
		return nil, err
	}
	err := w.Close()
	return file.Bytes(), err
}

// decode returns a file's metadata and its last line, which is nil if it has no rows.
func decode(content []byte) (of origin, last []byte, err error) {
	f, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return of, nil, err
	}
	for key, n := range map[string]*uint64{epochKey: &of.epoch, rowsKey: &of.rows} {
		text, _ := f.Lookup(key)
		if *n, err = strconv.ParseUint(text, 10, 64); err != nil {
			return of, nil, fmt.Errorf("no changefeed wrote it: %s is %.40q", key, text)
		}
	}
	of.state, _ = f.Lookup(stateKey)
	of.writer, _ = f.Lookup(writerKey)
	if f.NumRows() == 0 {
		return of, nil, nil
	}
	r := parquet.NewGenericReader[row](f)
	defer r.Close()
	if err := r.SeekToRow(f.NumRows() - 1); err != nil {
		return of, nil, err
	}
	var one [1]row
	if n, err := r.Read(one[:]); n == 0 {
		return of, nil, errors.Join(io.ErrUnexpectedEOF, err)
	}
	return of, bytes.Clone(one[0].Line), nil
}
