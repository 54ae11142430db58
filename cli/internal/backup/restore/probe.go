package restore

import (
	"bufio"
	"bytes"
	"hash/maphash"
	"io"
	"math"
	"strconv"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// comparedBytes is the size up to which a key's content is fetched and compared. It bounds the memory of
// each connection, also in the nodes.
const comparedBytes = 4 << 20

// probe has the target's answers about a key of the backup.
type probe struct {
	place
	leftOut, claimed bool
	want             digest
	wantExpiry       int64

	exists, refused bool
	expiry          int64 // 0 means none
	sameContent     bool
}

// equal reports whether the target is known to have the key as the backup has it.
func (p *probe) equal() bool { return p.exists && p.sameContent && p.expiry == p.wantExpiry }

// readExpiry takes the answer to PEXPIRETIME.
func (p *probe) readExpiry(_ *bufio.Reader, line []byte) error {
	const missing = -2
	n, err := strconv.ParseInt(string(bytes.TrimPrefix(line, []byte(":"))), 10, 64)
	p.exists, p.refused, p.expiry = err == nil && n != missing, err != nil, max(n, 0)
	return nil
}

// readDump takes the answer to DUMP, given its first line.
func (p *probe) readDump(in *bufio.Reader, first []byte) error {
	n, err := strconv.Atoi(string(bytes.TrimPrefix(first, []byte("$"))))
	if err != nil || n < 0 {
		return nil
	}
	if n > 2*comparedBytes {
		_, err := in.Discard(n + len("\r\n"))
		return err
	}
	payload := make([]byte, n+len("\r\n"))
	if _, err := io.ReadFull(in, payload); err != nil {
		return err
	}
	v, err := rdb.Decode(payload[:n], 4*comparedBytes)
	p.sameContent = err == nil && digestOf(&v) == p.want
	return nil
}

// digest sums up a value. It depends on the order of the elements only in a list, because files from
// other servers have another order than the store.
type digest struct {
	kind            event.Type
	sum             uint64
	elements, bytes int
}

var digestSeed = maphash.MakeSeed()

func (d *digest) add(name, value []byte, score float64) {
	const overhead = 16 // for the lengths and the score
	if d.kind == event.TypeList {
		score = float64(d.elements)
	}
	parts := [...]uint64{maphash.Bytes(digestSeed, name), maphash.Bytes(digestSeed, value), math.Float64bits(score)}
	d.sum += maphash.Comparable(digestSeed, parts)
	d.elements, d.bytes = d.elements+1, d.bytes+len(name)+len(value)+overhead
}

// addRecord adds a piece of a key in a file of some type.
func (d *digest) addRecord(t backupfmt.Type, rec *backupfmt.Record) {
	if d.kind = t.Stored(); rec.Facts.JSON {
		d.kind = event.TypeJSON
	}
	if t == backupfmt.KV {
		d.add(nil, rec.Value, 0)
		return
	}
	for i := range rec.Elements {
		d.add(rec.Elements[i].Name, rec.Elements[i].Value, rec.Elements[i].Score)
	}
}

func digestOf(v *rdb.Value) digest {
	d := digest{kind: v.Type}
	switch {
	case v.Type == event.TypeString, v.Type == event.TypeJSON:
		d.add(nil, v.String, 0)
	case v.Stream != nil:
		state, rows, _ := v.Stream.Rows()
		d.add(nil, state, 0)
		for i := range rows {
			d.add(rows[i].Sub, rows[i].Value, 0)
		}
	}
	for _, item := range v.Items {
		d.add(item.Name, item.Value, item.Score)
	}
	return d
}
