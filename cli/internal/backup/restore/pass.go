package restore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const (
	// A window ends with the key that reaches one of these. Then all answers are waited for.
	windowBytes = 32 << 20
	windowTime  = 2 * time.Second
)

// pass restores a file from the journal's place on, until a place in it, its end or a failure.
type pass struct {
	*run
	journal *journal
	end     place
	only    map[int64]bool // the offsets of the keys to write; nil means all

	header backupfmt.Header // with the table that the keys go to
	counts Counts           // of the window
	window int              // bytes of records since the last wait
	waited time.Time
	unique bool // the file has no key twice
	turn   int  // counts the full batches

	// Of the current key:
	conn          *conn
	key           []byte
	skip, claimed bool
	items         int64  // of a list or stream, those that were sent
	state         []byte // of a stream

	payload []byte
	args    [][]byte
	texts   []byte
}

func (p *pass) write(ctx context.Context) error {
	in, err := p.open(p.journal.place)
	if err != nil {
		return err
	}
	defer in.Close()
	p.header, p.waited, p.key = in.header, time.Now(), []byte{}
	p.unique = in.file.Facts != ""
	for {
		rec, at, err := in.next()
		if errors.Is(err, io.EOF) || err == nil && !at.before(p.end) {
			return p.settle(ctx, at)
		}
		if err != nil {
			return err
		}
		if p.only != nil && !p.only[at.Offset] {
			continue
		}
		if err := p.before(ctx, rec, at); err != nil {
			return err
		}
		if rec.Begins {
			if err := p.begin(ctx, in.key, rec, at); err != nil {
				return err
			}
		}
		if err := p.record(rec); err != nil {
			return err
		}
		p.progress.at(at.File, in.Offset())
	}
}

// before prepares for a record, and awaits the pending writes if the window is full. at is the place before its key.
func (p *pass) before(ctx context.Context, rec *backupfmt.Record, at place) (err error) {
	due := p.window >= windowBytes || time.Since(p.waited) >= windowTime
	switch {
	case rec.Begins && (due || p.claimed):
		err = p.settle(ctx, at)
	case due:
		err = p.wait()
	}
	if err != nil || !rec.Begins {
		return cmp.Or(err, ctx.Err())
	}
	p.progress.written.Add(1)
	return p.pace.pay(ctx, p.conns)
}

// wait waits until all commands are answered.
func (p *pass) wait() error {
	counts, err := p.answered()
	p.counts.Add(counts)
	p.window, p.waited = 0, time.Now()
	return err
}

// settle waits, and notes that all keys before a place are restored. No key is half written then, so this is
// also where a run stops that has lost its record.
func (p *pass) settle(ctx context.Context, at place) error {
	if err := p.wait(); err != nil {
		return err
	}
	err := p.journal.reach(at, p.counts)
	if err == nil && p.claimed {
		err = p.Record.SetClaimed(ctx, p.Namespace, p.key, false)
	} else if err == nil {
		err = p.Record.Confirm(ctx)
	}
	p.counts, p.claimed, p.waited = Counts{}, false, time.Now()
	return err
}

// begin decides whether a key is written, given its first record.
func (p *pass) begin(ctx context.Context, key []byte, rec *backupfmt.Record, at place) error {
	p.key, p.skip, p.items = append(p.key[:0], key...), false, 0
	// A file of the original tool may repeat a key. Its last value must win, so it needs the same connection.
	if p.conn = p.conns[p.turn%len(p.conns)]; !p.unique {
		p.conn = p.of(key)
	}
	switch {
	case p.skipped[keyAt{at.File, at.Offset}]:
		p.skip = true
		p.counts.Skipped++
	case p.expired(rec):
		p.skip = true
		p.counts.Expired++
	case p.IfAbsent && !rec.Ends:
		return p.claim(ctx, at)
	}
	return nil
}

func (p *pass) record(rec *backupfmt.Record) error {
	if p.skip {
		return nil
	}
	c := p.conn
	before := len(c.next.data)
	switch {
	case p.header.Type == backupfmt.KV:
		p.set(c, rec)
	case p.header.Type == backupfmt.Stream:
		p.stream(c, rec)
	case rec.Begins:
		p.whole(c, rec)
	default:
		p.more(c, rec)
	}
	p.window += len(c.next.data) - before
	if c.next.full() {
		c.flush()
		p.turn++
		return c.failed()
	}
	return nil
}

// claim decides whether a collection of several pieces is restored although existing keys are left
// alone. The record notes it first. So after a break, the pieces that are there already don't
// count as an existing key.
func (p *pass) claim(ctx context.Context, at place) error {
	if err := p.settle(ctx, at); err != nil {
		return err
	}
	if p.claimed = p.Record.Claimed(p.Namespace, p.key); p.claimed {
		return nil
	}
	exists, err := p.conn.exists(p.key)
	if err != nil {
		return err
	}
	if exists {
		p.skip = true
		p.counts.Existing++
		return nil
	}
	p.claimed = true
	return p.Record.SetClaimed(ctx, p.Namespace, p.key, true)
}

func (p *pass) set(c *conn, rec *backupfmt.Record) {
	if rec.Facts.JSON {
		w := rdb.Begin(p.payload[:0], event.TypeJSON, 0)
		w.Value(event.TypeJSON, rec.Value)
		p.payload = w.End()
		p.restore(c, rec)
		return
	}
	p.args = append(p.args[:0], rec.Value)
	if rec.Facts.ExpireAt != 0 {
		p.args = append(p.args, []byte("PXAT"), strconv.AppendInt(nil, rec.Facts.ExpireAt, 10))
	}
	if p.IfAbsent {
		p.args = append(p.args, []byte("NX"))
	}
	o := c.command("SET", p.key, p.args...)
	o.counts, o.unless = true, p.IfAbsent
}

// whole writes a collection, or the first piece of one.
func (p *pass) whole(c *conn, rec *backupfmt.Record) {
	kind := p.header.Type.Stored()
	w := rdb.Begin(p.payload[:0], kind, uint64(len(rec.Elements)))
	if rec.FieldsExpire() {
		w = rdb.BeginFields(p.payload[:0], uint64(len(rec.Elements)))
	}
	for i := range rec.Elements {
		e := &rec.Elements[i]
		w.Item(kind, e.Name, e.Value, e.Score)
	}
	p.payload = w.End()
	p.items = int64(len(rec.Elements))
	p.restore(c, rec)
}

// restore writes a key whose value is in p.payload.
func (p *pass) restore(c *conn, rec *backupfmt.Record) {
	expiry := int64(0)
	if rec.Ends {
		expiry = rec.Facts.ExpireAt
	}
	p.args = append(p.args[:0], strconv.AppendInt(nil, expiry, 10), p.payload, []byte("ABSTTL"))
	unless := p.IfAbsent && rec.Ends
	if !unless {
		p.args = append(p.args, []byte("REPLACE"))
	}
	o := c.command("RESTORE", p.key, p.args...)
	o.counts, o.unless = rec.Ends, unless
}

// stream writes a piece of a stream, as rows of the store. So consumer groups keep their times and
// counts. The node refuses a piece that doesn't follow those before it.
func (p *pass) stream(c *conn, rec *backupfmt.Record) {
	state, rows := rec.StreamRows()
	if rec.Begins {
		p.state = append(p.state[:0], state...)
	}
	w := rdb.BeginRows(p.payload[:0], event.TypeStream, uint64(p.items), p.state, uint64(len(rows)))
	for i := range rows {
		w.String(rows[i].Name)
		w.String(rows[i].Value)
	}
	p.payload = w.End()
	p.items += int64(len(rows))
	if rec.Begins {
		p.restore(c, rec)
		return
	}
	c.command("RESTORE", p.key, []byte("0"), p.payload).counts = rec.Ends
	p.expire(c, rec)
}

// more adds a piece to a collection, in commands that keep to max_batch.
func (p *pass) more(c *conn, rec *backupfmt.Record) {
	rest := *rec
	for most := p.Limits.Batch; most > 0 && len(rest.Elements) > most; rest.Elements = rest.Elements[most:] {
		first := rest
		first.Elements, first.Ends = rest.Elements[:most], false
		p.add(c, &first)
	}
	p.add(c, &rest)
}

func (p *pass) add(c *conn, rec *backupfmt.Record) {
	p.args, p.texts = p.args[:0], p.texts[:0]
	name := "SADD"
	for i := range rec.Elements {
		e := &rec.Elements[i]
		switch p.header.Type {
		case backupfmt.Hash:
			name = "HSET"
			p.args = append(p.args, e.Name, e.Value)
		case backupfmt.ZSet:
			name = "ZADD"
			p.args = append(p.args, strconv.AppendFloat(nil, e.Score, 'g', -1, 64), e.Name)
		case backupfmt.List:
			name = "RPUSH"
			p.args = append(p.args, e.Name)
		default:
			p.args = append(p.args, e.Name)
		}
	}
	p.items += int64(len(rec.Elements))
	o := c.command(name, p.key, p.args...)
	if o.counts = rec.Ends; p.header.Type == backupfmt.List {
		o.length = p.items
	}
	if rec.FieldsExpire() {
		for i := range rec.Elements {
			if e := &rec.Elements[i]; e.Score != 0 {
				c.command("HPEXPIREAT", p.key, strconv.AppendInt(nil, int64(e.Score), 10), []byte("FIELDS"), []byte("1"), e.Name)
			}
		}
	}
	p.expire(c, rec)
}

// expire sets the expiry behind the last piece.
func (p *pass) expire(c *conn, rec *backupfmt.Record) {
	if rec.Ends && rec.Facts.ExpireAt != 0 {
		c.command("PEXPIREAT", p.key, strconv.AppendInt(nil, rec.Facts.ExpireAt, 10))
	}
}
