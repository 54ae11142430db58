package keyevent

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// Notify calls publish for the notifications of an event's mutations in a database, in Redis's order. wall is the event's
// time: what had expired by then didn't exist for the commands. Of keys that had expired by the time told,
// subscribers know already. Both are in ms since 1970. publish must not keep the slices. naming is
// command.NamingOf.
func (c Classes) Notify(database int, mutations []event.Mutation, wall, told int64, naming func(command string) Naming,
	publish func(channel, message []byte),
) {
	number := strconv.Itoa(database)
	keyspace, keyevent := "__keyspace@"+number+"__:", "__keyevent@"+number+"__:"
	d := deriver{wall: wall, told: told, naming: naming, visit: func(class Classes, name string, key []byte) {
		if c&class == 0 {
			return
		}
		if c&Keyspace != 0 {
			publish(append([]byte(keyspace), key...), []byte(name))
		}
		if c&Keyevent != 0 {
			publish([]byte(keyevent+name), key)
		}
	}}
	d.all(mutations)
}

// KeyOf returns the key of a message that Notify may have published. ok is false for any other message.
func KeyOf(channel, message []byte) (key []byte, ok bool) {
	if bytes.HasPrefix(channel, []byte("__keyspace@")) {
		_, key, ok = bytes.Cut(channel, []byte("__:"))
		return key, ok
	}
	return message, bytes.HasPrefix(channel, []byte("__keyevent@"))
}

type deriver struct {
	wall   int64
	told   int64
	naming func(command string) Naming
	visit  func(class Classes, name string, key []byte)
}

func (d *deriver) all(mutations []event.Mutation) {
	for i := 0; i < len(mutations); i++ {
		m := &mutations[i]
		switch next := i + 1; {
		case m.Op == event.OpRange, i > 0 && continues(m, &mutations[i-1]):
		case d.naming(m.Command).Moves && next < len(mutations):
			d.created(m)
			d.created(&mutations[next])
			d.changed(&mutations[next])
			d.changed(m)
			i = next
		default:
			d.created(m)
			d.changed(m)
		}
	}
}

// continues reports whether m is the second half of an LTRIM that cuts off both ends.
func continues(m, before *event.Mutation) bool {
	return m.Command == "ltrim" && m.Op == event.OpRPop && before.Command == m.Command && before.Op == event.OpLPop && bytes.Equal(before.Key, m.Key)
}

// created notifies of a key that had expired before the mutation, and of one that is new.
func (d *deriver) created(m *event.Mutation) {
	gone := m.Before.Exists && m.Before.ExpireAt != 0 && m.Before.ExpireAt <= d.wall
	if gone && m.Op != event.OpExpire {
		d.expired(m)
	}
	if (gone || !m.Before.Exists || d.naming(m.Command).Replaces) && !m.RemovesKey() {
		d.visit(New, "new", m.Key)
	}
}

func (d *deriver) expired(m *event.Mutation) {
	if m.Before.ExpireAt > d.told {
		d.visit(Expired, "expired", m.Key)
	}
}

// changed notifies of the change itself.
func (d *deriver) changed(m *event.Mutation) {
	by, of := d.naming(m.Command), types[m.Type]
	switch {
	case m.Op == event.OpExpire:
		d.expired(m)
	case m.Op == event.OpDel:
		d.removed(m, &by)
	case m.Op.ChangesExpiry():
		d.visit(Generic, operations[m.Op], m.Key)
	case m.Op == event.OpHDel && (m.Expired || by.Expires):
		d.visit(Hash, map[bool]string{true: "hexpired", false: "hdel"}[m.Expired], m.Key)
		if m.RemovesKey() {
			d.visit(Generic, "del", m.Key)
		}
	case m.Op == event.OpHSet && by.Expires:
		d.fields(m, &by)
	case m.Op == event.OpXSet && by.Class == 0:
		d.stream(m, &by)
	default:
		name := by.Change
		if name == "" {
			name = operations[m.Op]
		}
		if m.Type == event.TypeJSON { // as RedisJSON does
			name = m.Command
		}
		if by.Class != 0 {
			of = by.Class
		}
		timed := m.Op == event.OpSet && by.Class == 0 && m.ExpireAt != 0 && m.ExpiryVersion == m.Version
		if timed && by.ExpiryFirst {
			d.visit(Generic, "expire", m.Key)
		}
		d.visit(of, name, m.Key)
		if timed && !by.ExpiryFirst {
			d.visit(Generic, "expire", m.Key)
		}
		if m.RemovesKey() {
			d.visit(Generic, "del", m.Key)
		}
	}
}

// fields notifies of a write by a command that sets or removes the expiry of fields.
func (d *deriver) fields(m *event.Mutation, by *Naming) {
	if by.Change != "" {
		d.visit(Hash, by.Change, m.Key)
	}
	set := slices.ContainsFunc(m.Elements, func(e event.Element) bool { return e.Score != 0 && e.Score != e.Was })
	switch {
	case set:
		d.visit(Hash, "hexpire", m.Key)
	case by.Change == "":
		d.visit(Hash, "hpersist", m.Key)
	}
}

// removed notifies of a key that a command has removed as a whole.
func (d *deriver) removed(m *event.Mutation, by *Naming) {
	switch {
	case by.Silent:
	case by.Moves && by.Class == Generic:
		d.visit(Generic, "rename_from", m.Key)
	default:
		if by.Empties {
			d.visit(types[m.Before.Type], by.Change, m.Key)
		}
		d.visit(Generic, "del", m.Key)
	}
}

// stream notifies of a change of a stream's rows. Delivering entries to consumers and acknowledging them
// notifies nobody.
func (d *deriver) stream(m *event.Mutation, by *Naming) {
	added, removed, gone := 0, 0, false
	for i := range m.Elements {
		e := &m.Elements[i]
		id, entry := event.ParseSub(e.Sub)
		switch {
		case entry && len(e.Value) == 0:
			removed++
		case entry && id != event.StreamID{}:
			added++
		case e.Sub[0] == ConsumerRow && !e.Exists && len(e.Value) > 0 && m.Command != "xnack":
			d.visit(Stream, "xgroup-createconsumer", m.Key)
		case e.Sub[0] == by.Removes && len(e.Value) == 0:
			gone = true
		}
	}
	switch {
	case by.Removes != 0 && !gone: // not the command's last page
	case by.Change != "":
		d.visit(Stream, by.Change, m.Key)
	case (m.Command == "xdelex" || m.Command == "xackdel") && removed > 0:
		d.visit(Stream, "xdel", m.Key)
	case m.Command == "xadd":
		d.visit(Stream, "xadd", m.Key)
		if removed > 0 || added == 0 { // the new entry itself may be trimmed
			d.visit(Stream, "xtrim", m.Key)
		}
	}
}

// These letters begin the names of the rows of groups and consumers (cluster/command, stream.go).
const GroupRow, ConsumerRow = 'g', 'c'
