package imports

import (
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

// firstStep lies above the steps of releases up to 1.4.0, which load a dump in the file's order. A
// load that such a release has begun is so repeated from its FLUSHDB. The steps of a recopier, which
// are microseconds since 1970, lie higher still.
const firstStep = 1 << 40

// loader turns a dump into commands. The same dump always gives the same ones. Nothing expires during an
// import, so a key can get its expiry after its last piece.
type loader struct {
	router *router
	at     place
	done   progress
	to     partitionID // of the current key
}

// load replaces what the shard has written before by the content of a dump.
func (l *loader) load(s *preparation) error {
	p := l.router.pipeline
	l.at = place{offset: l.done.Offset, step: firstStep, time: time.Now().UnixMilli()}
	err := p.addToAll(p.target.marked(), l.at, l.router.slots, flushDB)
	if l.at.step++; err == nil && l.router.libraries {
		payload := rdb.AppendFunctions(nil, s.libraries)
		err = p.addToAll([]int{0}, l.at, nil, []byte("FUNCTION"), []byte("RESTORE"), payload, []byte("FLUSH"))
	}
	if err == nil {
		err = s.each(p.ctx, l.beginKey, l.sendEncoded)
	}
	if err != nil {
		return err
	}
	l.done.Loaded = true
	return p.flush(l.done)
}

// line is a command.
type line [][]byte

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

func (l *loader) send(args line) error { return l.sendEncoded(appendCommand(nil, args)) }

func (l *loader) sendEncoded(command []byte) error {
	p := l.router.pipeline
	l.at.step++
	p.begin()
	if _, err := p.addEncoded(l.to, l.at, command); err != nil || !p.full() {
		return err
	}
	return p.flush(l.done)
}

// beginKey chooses the partition for the commands that follow.
func (l *loader) beginKey(database int, name []byte) error {
	p := l.router.pipeline
	if l.router.slots != nil && !l.router.slots.Has(store.Slot(name)) {
		return source.SlotsMoved(p.name)
	}
	l.to = partitionID{database, p.target.cut.PartitionOf(name)}
	l.done.Keys++
	return nil
}

// commandsOf passes the commands that create a key to send. Their arguments point into the key.
func commandsOf(k *rdb.Key, send func(line) error) (err error) {
	name := k.Name
	switch k.Type {
	case event.TypeString:
		args := line{nameSet, name, k.String}
		if k.ExpireAt != 0 {
			args = append(args, wordAt, number(k.ExpireAt))
		}
		err = send(args)
	case event.TypeJSON:
		w := rdb.Begin(nil, k.Type, 0)
		w.Value(k.Type, k.String)
		err = send(line{nameRestore, name, number(0), w.End()})
	case event.TypeStream:
		err = streamCommands(name, k.Stream, send)
	default:
		err = collectionCommands(k, send)
	}
	if err == nil && k.ExpireAt != 0 && k.Type != event.TypeString {
		err = send(line{nameExpire, name, number(k.ExpireAt)})
	}
	return err
}

// cut returns the length of the next piece. size returns the bytes of an item.
func cut(items int, size func(int) int) (n int) {
	for total := 0; n < min(items, pieceItems) && total < pieceBytes; n++ {
		total += size(n)
	}
	return n
}

func collectionCommands(k *rdb.Key, send func(line) error) (err error) {
	name := k.Name
	for rest := k.Items; len(rest) > 0 && err == nil; {
		piece := rest[:cut(len(rest), func(i int) int { return len(rest[i].Name) + len(rest[i].Value) })]
		args := append(make(line, 0, 2+2*len(piece)), adders[k.Type], name)
		for _, item := range piece {
			switch k.Type {
			case event.TypeHash:
				args = append(args, item.Name, item.Value)
			case event.TypeZSet:
				args = append(args, strconv.AppendFloat(nil, item.Score, 'g', -1, 64), item.Name)
			default:
				args = append(args, item.Name)
			}
		}
		err, rest = send(args), rest[len(piece):]
		for _, item := range piece {
			if k.Type == event.TypeHash && item.Score != 0 && err == nil {
				err = send(line{nameHashField, name, number(int64(item.Score)), wordFields, number(1), item.Name})
			}
		}
	}
	return err
}

// streamCommands loads a stream as rows of the store, so that its groups keep their times and counts.
func streamCommands(name []byte, s *rdb.Stream, send func(line) error) (err error) {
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
		err, sent = send(line{nameRestore, name, number(0), w.End()}), sent+len(piece)
	}
	return err
}
