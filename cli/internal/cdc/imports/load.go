package imports

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/store"
)

// A collection is loaded in pieces of at most so many items, or about so many bytes. Checkpoints count the
// pieces, so other sizes would break an import that continues after an upgrade.
const (
	pieceItems = 512
	pieceBytes = 256 << 10
)

// loader turns a dump into commands. The same dump always gives the same ones. Nothing expires during an
// import, so a key can get its expiry after its last piece.
type loader struct {
	router *router
	at     place
	done   progress
	to     partitionID // of the current key
}

// load replaces what the shard has written before by the content of a dump.
func (l *loader) load(path string, s *survey) error {
	p := l.router.pipeline
	l.at = place{offset: l.done.Offset, step: 1, time: time.Now().UnixMilli()}
	err := p.addToAll(p.target.marked(), l.at, l.router.slots, flushDB)
	if l.at.step++; err == nil && l.router.libraries {
		payload := rdb.AppendFunctions(nil, s.libraries)
		err = p.addToAll([]int{0}, l.at, nil, []byte("FUNCTION"), []byte("RESTORE"), payload, []byte("FLUSH"))
	}
	if err == nil {
		err = readDump(p.ctx, path, l.key, func([]byte) {})
	}
	if err != nil {
		return err
	}
	l.done.Loaded = true
	return p.flush(l.done)
}

// line is a command.
type line [][]byte

// with appends copies of arguments.
func (l line) with(args ...[]byte) line {
	for _, arg := range args {
		l = append(l, bytes.Clone(arg))
	}
	return l
}

var (
	nameSet, nameRestore      = []byte("SET"), []byte("RESTORE")
	nameExpire, nameHashField = []byte("PEXPIREAT"), []byte("HPEXPIREAT")
	wordAt, wordFields        = []byte("PXAT"), []byte("FIELDS")
	adders                    = map[event.Type][]byte{
		event.TypeHash: []byte("HSET"), event.TypeList: []byte("RPUSH"),
		event.TypeSet: []byte("SADD"), event.TypeZSet: []byte("ZADD"),
	}
)

func number(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func (l *loader) send(args line) error {
	p := l.router.pipeline
	l.at.step++
	p.begin()
	if _, err := p.add(l.to, l.at, args); err != nil || !p.full() {
		return err
	}
	return p.flush(l.done)
}

func (l *loader) key(k *rdb.Key) (err error) {
	if k.Keyless {
		return nil
	}
	p := l.router.pipeline
	if l.router.slots != nil && !l.router.slots.Has(store.Slot(k.Name)) {
		return source.SlotsMoved(p.name)
	}
	l.to = partitionID{int(k.Database), p.target.cut.PartitionOf(k.Name)}
	name := bytes.Clone(k.Name)
	switch k.Type {
	case event.TypeString:
		args := line{nameSet, name, bytes.Clone(k.String)}
		if k.ExpireAt != 0 {
			args = append(args, wordAt, number(k.ExpireAt))
		}
		err = l.send(args)
	case event.TypeJSON:
		w := rdb.Begin(nil, k.Type, 0)
		w.Value(k.Type, k.String)
		err = l.send(line{nameRestore, name, number(0), w.End()})
	case event.TypeStream:
		err = l.stream(name, k.Stream)
	default:
		err = l.collection(name, k)
	}
	if err == nil && k.ExpireAt != 0 && k.Type != event.TypeString {
		err = l.send(line{nameExpire, name, number(k.ExpireAt)})
	}
	l.done.Keys++
	return err
}

// cut returns the length of the next piece. size returns the bytes of an item.
func cut(items int, size func(int) int) (n int) {
	for total := 0; n < min(items, pieceItems) && total < pieceBytes; n++ {
		total += size(n)
	}
	return n
}

func (l *loader) collection(name []byte, k *rdb.Key) (err error) {
	for rest := k.Items; len(rest) > 0 && err == nil; {
		piece := rest[:cut(len(rest), func(i int) int { return len(rest[i].Name) + len(rest[i].Value) })]
		args := append(make(line, 0, 2+2*len(piece)), adders[k.Type], name)
		for _, item := range piece {
			switch k.Type {
			case event.TypeHash:
				args = args.with(item.Name, item.Value)
			case event.TypeZSet:
				args = append(args, strconv.AppendFloat(nil, item.Score, 'g', -1, 64)).with(item.Name)
			default:
				args = args.with(item.Name)
			}
		}
		err, rest = l.send(args), rest[len(piece):]
		for _, item := range piece {
			if k.Type == event.TypeHash && item.Score != 0 && err == nil {
				err = l.send(line{nameHashField, name, number(int64(item.Score)), wordFields, number(1)}.with(item.Name))
			}
		}
	}
	return err
}

// stream loads a stream as rows of the store, so that its groups keep their times and counts.
func (l *loader) stream(name []byte, s *rdb.Stream) (err error) {
	state, rows, ok := s.Rows()
	if !ok {
		return fmt.Errorf("stream %.60q has two groups or consumers of one name", name)
	}
	for sent := 0; sent < len(rows) && err == nil; {
		rest := rows[sent:]
		piece := rest[:cut(len(rest), func(i int) int { return len(rest[i].Sub) + len(rest[i].Value) })]
		w := rdb.BeginRows(nil, event.TypeStream, uint64(sent), state, uint64(len(piece)))
		for _, row := range piece {
			w.String(row.Sub)
			w.String(row.Value)
		}
		err, sent = l.send(line{nameRestore, name, number(0), w.End()}), sent+len(piece)
	}
	return err
}
