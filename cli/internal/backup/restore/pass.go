package restore

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const (
	connections = 16
	// A window ends with the key that reaches one of these. Then all answers are waited for.
	windowBytes = 32 << 20
	windowTime  = 2 * time.Second
	// pacesPerSecond is how often a limited speed is checked.
	pacesPerSecond = 20
)

// pass restores a file from the journal's place on, until its end or a failure.
type pass struct {
	*run
	header backupfmt.Header // with the table that the keys go to
	seed   maphash.Seed
	counts Counts // of the window

	window  int // bytes of records since the last wait
	waited  time.Time
	allowed int64 // keys that the pace allows now
	witness witness

	// Of the current key:
	key   []byte
	skip  bool
	items int64  // of a list or stream, those that were sent
	state []byte // of a stream

	payload []byte
	args    [][]byte
	texts   []byte
}

func (r *run) pass(ctx context.Context, f *backupdir.File) (err error) {
	defer func() {
		if err != nil {
			r.disconnect()
		}
	}()
	in, err := r.Backup.Open(f)
	if err != nil {
		return err
	}
	defer in.Close()
	p := &pass{run: r, header: *in.Header(), seed: maphash.MakeSeed(), waited: time.Now()}
	p.key = []byte{} // the empty key must not be nil, which means a command without a key
	if r.Table != "" {
		p.header.Table = r.Table
	}
	if at := r.journal.place; at.Offset > 0 {
		if err := in.Continue(at.Offset, at.FactsOffset); err != nil {
			return err
		}
	}
	if err := r.connect(); err != nil {
		return err
	}
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return p.settle(place{File: r.journal.File + 1})
		}
		if err != nil {
			return err
		}
		if err := p.before(ctx, rec); err != nil {
			return err
		}
		if err := p.record(rec); err != nil {
			return err
		}
		r.progress.at(r.journal.File, in.Offset())
	}
}

// connect opens the connections that aren't open yet. They spread over the nodes that answer. The first tries the
// password alone. The others are opened at the same time, because each takes two round trips.
func (r *run) connect() error {
	err := r.connectUpTo(1)
	if err == nil {
		err = r.connectUpTo(connections)
	}
	r.admitted = r.admitted || err == nil
	return err
}

// connectUpTo opens connections until there are n.
func (r *run) connectUpTo(n int) error {
	conns, errs := make([]*conn, n), make([]error, n)
	var dialing sync.WaitGroup
	for i := len(r.conns); i < n; i++ {
		dialing.Go(func() { conns[i], errs[i] = r.connectOne(i) })
	}
	dialing.Wait()
	r.conns = append(r.conns, slices.DeleteFunc(conns, func(c *conn) bool { return c == nil })...)
	return cmp.Or(errs...)
}

func (r *run) connectOne(i int) (*conn, error) {
	var failed error
	refused := 0
	for j := range r.nodes {
		c, err := dial(r.nodes[(i+j)%len(r.nodes)], r.Options)
		if err == nil {
			return c, nil
		}
		if errors.Is(err, errPassword) {
			refused++
		} else if _, passes := errors.AsType[*passing](err); !passes {
			return nil, err
		}
		failed = err
	}
	if refused == len(r.nodes) && !r.admitted {
		return nil, wrongPassword(r.Namespace)
	}
	return nil, &passing{failed}
}

func wrongPassword(namespace string) error {
	return failure.New(failure.Invalid, "give it with --password, or in ZANKV_PASSWORD",
		"namespace %s wants another password", namespace)
}

func (r *run) disconnect() {
	var closing sync.WaitGroup
	for _, c := range r.conns {
		closing.Go(c.close)
	}
	closing.Wait()
	r.conns = nil
}

// before does what is due between two records.
func (p *pass) before(ctx context.Context, rec *backupfmt.Record) error {
	if p.window >= windowBytes || time.Since(p.waited) >= windowTime {
		if rec.Begins {
			if err := p.settle(place{p.journal.File, rec.Offset, rec.FactsOffset}); err != nil {
				return err
			}
		} else if err := p.wait(); err != nil {
			return err
		}
	}
	if !rec.Begins || p.KeysPerSecond == 0 {
		return ctx.Err()
	}
	if p.allowed == 0 {
		for _, c := range p.conns {
			c.flush()
		}
		p.allowed = max(1, p.KeysPerSecond/pacesPerSecond)
		if err := p.pace.Pay(ctx, p.allowed); err != nil {
			return err
		}
	}
	p.allowed--
	return nil
}

// wait waits until all commands are answered.
func (p *pass) wait() error {
	for _, c := range p.conns {
		c.flush()
	}
	var errs []error
	for _, c := range p.conns {
		errs = append(errs, c.wait())
		p.counts.Add(c.take())
	}
	p.window, p.waited = 0, time.Now()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// settle waits, and notes that all keys before a place are restored.
func (p *pass) settle(at place) error {
	if w := &p.witness; w.small {
		p.of(w.key).command("DUMP", w.key).sum = &w.sum
	}
	if err := p.wait(); err != nil {
		return err
	}
	err := p.journal.reach(at, p.counts, &p.witness)
	p.counts, p.witness = Counts{}, witness{}
	return err
}

// of returns the connection for the current key.
func (p *pass) of(key []byte) *conn {
	return p.conns[maphash.Bytes(p.seed, key)%uint64(len(p.conns))]
}

func (p *pass) record(rec *backupfmt.Record) error {
	if rec.Begins {
		p.key, p.skip, p.items = p.header.LogicalKey(p.key[:0], rec.Key), false, 0
		switch {
		case p.skipped[keyAt{p.journal.File, rec.Offset}]:
			p.skip = true
			p.counts.Skipped++
		case p.expired(rec):
			p.skip = true
			p.counts.Expired++
		case p.IfAbsent && !rec.Ends:
			if err := p.claim(rec); err != nil {
				return err
			}
		}
	}
	if p.skip {
		return nil
	}
	c := p.of(p.key)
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
	if rec.Ends {
		p.witness.consider(p.key, rec)
	}
	p.window += len(c.next.data) - before
	if len(c.next.data) >= batchBytes {
		c.flush()
		return c.failed()
	}
	return nil
}

// claim decides whether a collection of several pieces is restored although existing keys are left
// alone. The journal notes it first. So after a break, the pieces that are there already don't
// count as an existing key.
func (p *pass) claim(rec *backupfmt.Record) error {
	if p.journal.claimed(p.key) {
		return nil
	}
	if err := p.settle(place{p.journal.File, rec.Offset, rec.FactsOffset}); err != nil {
		return err
	}
	exists, err := p.of(p.key).exists(p.key)
	if err != nil {
		return err
	}
	if exists {
		p.skip = true
		p.counts.Existing++
		return nil
	}
	return p.journal.claim(p.key)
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
