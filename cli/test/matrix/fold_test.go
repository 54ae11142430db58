package matrix

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// folding is what a reader of the change stream knows of one partition.
type folding struct {
	keys event.Fold
	last event.Position
	seq  uint32
}

type partition struct {
	db     int
	number uint32
}

// fold returns the content that a stream of lines gives, read as events.md says. The lines need no
// separators, so the parts of a large one may simply follow each other.
func fold(stream []byte) (content, error) {
	partitions := map[partition]*folding{}
	for lines := json.NewDecoder(bytes.NewReader(stream)); ; {
		var text json.RawMessage
		if err := lines.Decode(&text); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if err := foldLine(partitions, text); err != nil {
			return nil, fmt.Errorf("%.200s: %w", text, err)
		}
	}
	all := content{}
	for at, p := range partitions {
		for _, key := range p.keys.Keys() {
			// In a namespace that replicates, an expired key is removed much later.
			if v := foldedValue(&p.keys, []byte(key)); v.expireAt == 0 || v.expireAt > time.Now().UnixMilli() {
				all[item{db: at.db, key: key}] = v.String()
			}
		}
	}
	return all, nil
}

func foldLine(partitions map[partition]*folding, text []byte) error {
	var parser event.Parser
	var l event.Line
	if err := parser.Parse(text, &l); err != nil {
		return err
	}
	at := partition{number: l.Stamp.Partition}
	if number, ok := strings.CutPrefix(l.Stamp.Namespace, namespace+"_db"); ok {
		at.db, _ = strconv.Atoi(number)
	}
	if partitions[at] == nil {
		partitions[at] = &folding{}
	}
	p := partitions[at]
	switch l.Kind {
	case event.LineSnapshotBegin:
		p.last, p.seq = l.Stamp.Position, ^uint32(0)
	case event.LineChange:
		if c := l.Stamp.Position.Compare(p.last); c < 0 || c == 0 && l.Seq <= p.seq {
			return nil // a webhook may get a line twice
		}
		p.last, p.seq = l.Stamp.Position, l.Seq
	}
	p.keys.Line(&l)
	return nil
}

// segmentBytes is the size of a bitmap's segment.
const segmentBytes = 512

func foldedValue(f *event.Fold, key []byte) *value {
	meta, _ := f.Get(key)
	v := &value{kind: meta.Type.String(), expireAt: meta.ExpireAt}
	if meta.Type.OneValue() {
		v.add(string(meta.Value))
	}
	var bitmap []byte
	if meta.Type == event.TypeBitmap {
		bitmap = make([]byte, meta.Count)
	}
	for e := range f.Elements(key) {
		switch meta.Type {
		case event.TypeBitmap:
			copy(bitmap[segmentBytes*binary.BigEndian.Uint32(e.Sub):], e.Value)
		case event.TypeHash:
			v.add(string(e.Sub), string(e.Value), int64(e.Score))
		case event.TypeList:
			v.add(string(e.Value))
		case event.TypeSet:
			v.add(string(e.Sub))
		case event.TypeZSet:
			v.add(string(e.Sub), e.Score)
		case event.TypeStream:
			addStreamRow(v, e)
		}
	}
	if bitmap != nil {
		v.kind = "string"
		v.add(string(bitmap))
	}
	return v
}

func addStreamRow(v *value, row event.Folded) {
	var words []string
	for word, rest, ok := event.RowString(row.Value); ok; word, rest, ok = event.RowString(rest) {
		words = append(words, string(word))
	}
	if id, ok := event.ParseSub(row.Sub); ok {
		for i := 0; i+1 < len(words); i += 2 {
			v.add("entry", string(id.Append(nil)), words[i], words[i+1])
		}
		return
	}
	name := string(row.Sub[1:])
	if row.Sub[0] == 'g' {
		v.add("group", name, words[0])
		return
	}
	length, name, _ := strings.Cut(name, " ")
	n, _ := strconv.Atoi(length)
	switch group, rest := name[:n], name[n:]; row.Sub[0] {
	case 'c':
		v.add("consumer", group, rest)
	case 'p':
		ms, _ := strconv.ParseUint(rest[:16], 16, 64)
		seq, _ := strconv.ParseUint(rest[len(rest)-16:], 16, 64)
		v.add("pending", group, fmt.Sprintf("%d-%d", ms, seq), words[0], words[2])
	}
}
