package command

import (
	"bytes"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// group is a consumer group with the changes that a command makes.
type group struct {
	s    *stream
	name []byte
	row  *streamRow

	last event.StreamID
	// read is how many of the entries ever added the group has read, or unknownRead.
	read    int64
	pending int64
	// lowest is an id below which nothing is pending.
	lowest    event.StreamID
	consumers map[string]*consumer
}

const unknownRead = -1

// consumer is a consumer of a group.
type consumer struct {
	name                  []byte
	row                   *streamRow
	seen, active, pending int64
	isNew                 bool
}

// delivery is a pending entry.
type delivery struct {
	id          event.StreamID
	row         *streamRow
	consumer    []byte // nil: the entry isn't pending
	time, count int64
}

func groupSub(name []byte) []byte                { return rdb.GroupRow(name) }
func (g *group) consumersSub() []byte            { return rdb.ConsumerRows(g.name) }
func (g *group) consumerSub(name []byte) []byte  { return append(g.consumersSub(), name...) }
func (g *group) pendingSub() []byte              { return rdb.PendingRows(g.name) }
func (g *group) ownedSub(consumer []byte) []byte { return rdb.OwnedRowsOf(g.name, consumer) }

// words reads a row of strings, the numbers among them into n.
func words(value []byte, n int) (all [][]byte) {
	for len(value) > 0 && len(all) < n {
		var s []byte
		s, value, _ = event.RowString(value)
		all = append(all, s)
	}
	for len(all) < n {
		all = append(all, nil)
	}
	return all
}

func toInt(text []byte) int64 {
	n, _ := strconv.ParseInt(string(text), 10, 64)
	return n
}

// lookGroup reads a group. ok is false if there is none.
func (c *Context) lookGroup(s *stream, name []byte) (g *group, ok bool, err error) {
	if s == nil || !s.live {
		return nil, false, nil
	}
	row, err := c.get(s, groupSub(name))
	if err != nil || len(row.value) == 0 {
		return nil, false, err
	}
	return parseGroup(s, row), true, nil
}

func parseGroup(s *stream, row *streamRow) *group {
	w := words(row.value, 4)
	g := &group{s: s, name: row.sub[1:], row: row, read: toInt(w[1]), pending: toInt(w[2])}
	g.last, _ = parseID(w[0], 0)
	g.lowest, _ = parseID(w[3], 0)
	return g
}

func (g *group) value() []byte {
	value := event.AppendRowString(nil, g.last.Append(nil))
	value = rdb.AppendRowNumber(rdb.AppendRowNumber(value, g.read), g.pending)
	return event.AppendRowString(value, g.lowest.Append(nil))
}

// noGroup replies that a key or group doesn't exist. where ends the text.
func (c *Context) noGroup(key, name []byte, where string) {
	c.Reply.Error(oneLine("NOGROUP No such key '" + cString(key) + "' or consumer group '" + cString(name) + "'" + where))
}

// neededGroup reads the group Args[2] of the stream Args[1]. If it doesn't exist, it replies an error and
// ok is false.
func (c *Context) neededGroup() (g *group, ok bool, err error) {
	s, ok, err := c.lookStream(c.Args[1])
	if !ok {
		return nil, false, err
	}
	g, ok, err = c.lookGroup(s, c.Args[2])
	if err == nil && !ok {
		c.noGroup(c.Args[1], c.Args[2], "")
	}
	return g, ok, err
}

// consumer reads a consumer, or makes it if make is true. Otherwise the result may be nil.
func (c *Context) consumer(g *group, name []byte, create bool) (*consumer, error) {
	if one := g.consumers[string(name)]; one != nil {
		return one, nil
	}
	row, err := c.get(g.s, g.consumerSub(name))
	if err != nil || len(row.value) == 0 && !create {
		return nil, err
	}
	one := &consumer{name: name, row: row, seen: c.Now, active: -1, isNew: true}
	if len(row.value) > 0 {
		one = parseConsumer(name, row)
	}
	if g.consumers == nil {
		g.consumers = make(map[string]*consumer)
	}
	g.consumers[string(name)] = one
	return one, nil
}

func parseConsumer(name []byte, row *streamRow) *consumer {
	w := words(row.value, 3)
	return &consumer{name: name, row: row, seen: toInt(w[0]), active: toInt(w[1]), pending: toInt(w[2])}
}

// delivery reads whether and to whom an entry was delivered.
func (c *Context) delivery(g *group, id event.StreamID) (d delivery, err error) {
	d.id = id
	d.row, err = c.get(g.s, rdb.AppendRowID(g.pendingSub(), id))
	if err == nil && len(d.row.value) > 0 {
		d.parse(d.row.value)
	}
	return d, err
}

func (d *delivery) parse(value []byte) {
	w := words(value, 3)
	d.consumer, d.time, d.count = w[0], toInt(w[1]), toInt(w[2])
}

// deliver makes an entry pending for a consumer, whoever had it before.
func (c *Context) deliver(g *group, to *consumer, id event.StreamID, d *delivery) error {
	if d.consumer == nil || !bytes.Equal(d.consumer, to.name) {
		if err := c.release(g, id, d); err != nil {
			return err
		}
		// An entry has one owner, so the view has no such row of this consumer.
		g.s.absent(rdb.AppendRowID(g.ownedSub(to.name), id)).set([]byte{0})
		if g.pending == 0 || compareIDs(id, g.lowest) < 0 {
			g.lowest = id
		}
		g.pending++
		to.pending++
	}
	value := event.AppendRowString(nil, to.name)
	d.row.set(rdb.AppendRowNumber(rdb.AppendRowNumber(value, d.time), d.count))
	return nil
}

// release ends that an entry is pending, if it is.
func (c *Context) release(g *group, id event.StreamID, d *delivery) error {
	if d.consumer == nil {
		return nil
	}
	from, err := c.consumer(g, d.consumer, true)
	if err != nil {
		return err
	}
	owned, err := c.get(g.s, rdb.AppendRowID(g.ownedSub(d.consumer), id))
	if err != nil {
		return err
	}
	owned.set(nil)
	d.row.set(nil)
	d.consumer = nil
	from.pending--
	g.pending--
	return nil
}

func (c *Context) releaseAll(g *group, ids []event.StreamID) error {
	for _, id := range ids {
		d, err := c.delivery(g, id)
		if err == nil {
			err = c.release(g, id, &d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// saveGroup is writeGroup, and emits the change of the stream.
func (c *Context) saveGroup(g *group) error {
	err := c.writeGroup(g)
	if err == nil {
		c.emitStream(g.s)
	}
	return err
}

// writeGroup writes the rows of a group and of the consumers that the command has used.
func (c *Context) writeGroup(g *group) error {
	lowest := g.s.rows[string(rdb.AppendRowID(g.pendingSub(), g.lowest))]
	if g.pending > 0 && lowest != nil && len(lowest.value) == 0 {
		from := rdb.AppendRowID(g.pendingSub(), g.lowest)
		sub, err := c.firstRow(g.s, from, append(g.pendingSub(), 'g')) // above all digits
		if err != nil {
			return err
		}
		g.lowest = rdb.RowID(sub)
	}
	for _, one := range g.consumers {
		one.row.set(rdb.AppendRowNumber(rdb.AppendRowNumber(rdb.AppendRowNumber(nil, one.seen), one.active), one.pending))
	}
	g.row.set(g.value())
	return nil
}

const (
	errGroupNoKey   = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."
	errGroupBusy    = "BUSYGROUP Consumer Group name already exists"
	errGroupRead    = "ERR value for ENTRIESREAD must be positive or -1"
	errGroupSyntax  = "ERR unknown subcommand or wrong number of arguments for '"
	errClaimMinIdle = "ERR Invalid min-idle-time argument for "
)

// subcommandSyntax replies the error for wrong arguments of a subcommand.
func (c *Context) subcommandSyntax(container string) {
	c.Reply.Error(oneLine(errGroupSyntax + cut(cString(c.Args[1]), 128) + "'. Try " + container + " HELP."))
}

// groupOptions parses the options of XGROUP CREATE and SETID.
func (c *Context) groupOptions(create bool) (makes bool, read int64, ok bool) {
	read = unknownRead
	for i := 5; i < len(c.Args); i++ {
		switch {
		case create && equalFold(c.Args[i], "mkstream"):
			makes = true
		case equalFold(c.Args[i], "entriesread") && i+1 < len(c.Args):
			i++
			if read, ok = c.intArg(i); !ok {
				return false, 0, false
			}
			if read < unknownRead {
				c.Reply.Error(errGroupRead)
				return false, 0, false
			}
		default:
			c.subcommandSyntax("XGROUP")
			return false, 0, false
		}
	}
	return makes, read, true
}

// groupStart parses the id from which a group reads.
func (c *Context) groupStart(s *stream) (id event.StreamID, ok bool) {
	if string(c.Args[4]) == streamFromNow {
		return s.last, true
	}
	return c.idArg(4)
}

func runXGroupCreate(c *Context) error {
	makes, read, ok := c.groupOptions(true)
	if !ok || !c.subKeysFit(3, len(c.Args)) {
		return nil
	}
	s, ok, err := c.lookStream(c.Args[2])
	if !ok {
		return err
	}
	if !s.live && !makes {
		c.Reply.Error(errGroupNoKey)
		return nil
	}
	if len(c.Args) > 8 {
		c.subcommandSyntax("XGROUP")
		return nil
	}
	id, ok := c.groupStart(s)
	if !ok || !c.creates(s) {
		return nil
	}
	row, err := c.get(s, groupSub(c.Args[3]))
	if err != nil {
		return err
	}
	if len(row.value) > 0 {
		c.Reply.Error(errGroupBusy)
		return nil
	}
	g := group{s: s, name: c.Args[3], row: row, last: id, read: read}
	c.Reply.OK()
	return c.saveGroup(&g)
}

// existingGroup reads the group Args[3] of the stream Args[2] for a subcommand of XGROUP. If there is
// none, it replies an error and ok is false.
func (c *Context) existingGroup() (g *group, ok bool, err error) {
	s, ok, err := c.lookStream(c.Args[2])
	if !ok {
		return nil, false, err
	}
	if !s.live {
		c.Reply.Error(errGroupNoKey)
		return nil, false, nil
	}
	g, ok, err = c.lookGroup(s, c.Args[3])
	if err == nil && !ok {
		c.noGroupOf(c.Args[3], c.Args[2])
	}
	return g, ok, err
}

func (c *Context) noGroupOf(name, key []byte) {
	c.Reply.Error(oneLine("NOGROUP No such consumer group '" + cString(name) + "' for key name '" + cString(key) + "'"))
}

func runXGroupSetID(c *Context) error {
	_, read, ok := c.groupOptions(false)
	if !ok {
		return nil
	}
	g, ok, err := c.existingGroup()
	if !ok {
		return err
	}
	if len(c.Args) != 5 && len(c.Args) != 7 {
		c.subcommandSyntax("XGROUP")
		return nil
	}
	switch string(c.Args[4]) { // unlike CREATE, SETID takes the ends of a range
	case streamOldest:
		g.last = event.StreamID{}
	case streamNewest:
		g.last = maxID
	default:
		if g.last, ok = c.groupStart(g.s); !ok {
			return nil
		}
	}
	g.read = read
	c.Reply.OK()
	return c.saveGroup(g)
}

// prefixed returns the range of the rows with a prefix. Its last byte isn't 255.
func prefixed(prefix []byte) Range {
	end := bytes.Clone(prefix)
	for n := len(end) - 1; ; n-- {
		if end[n] < 0xFF {
			end[n]++
			return Range{From: prefix, To: end[:n+1]}
		}
	}
}

func runXGroupCreateConsumer(c *Context) error {
	g, ok, err := c.existingGroup()
	if !ok || !c.subKeysFit(4, 1) {
		return err
	}
	one, err := c.consumer(g, c.Args[4], true)
	if err != nil {
		return err
	}
	if c.Reply.Int(oneIf(one.isNew)); one.isNew {
		return c.saveGroup(g)
	}
	return nil
}
