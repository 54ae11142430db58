package psync

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// temporary is the name of a group that makes a stream without entries.
const temporary = "zankv:psync"

// stream appends the commands that write rows of a stream. Entries come first, so that groups find them,
// and those that are gone go last.
func stream(dst []byte, m *event.Mutation, begins bool) ([]byte, error) {
	if m.Command == "restore" && !m.Whole { // a part of a stream, in which consumers precede their groups
		return dst, errAnew
	}
	if begins {
		dst = command(dst, "XGROUP", []byte("CREATE"), m.Key, []byte(temporary), []byte("0"), []byte("MKSTREAM"))
		dst = command(dst, "XGROUP", []byte("DESTROY"), m.Key, []byte(temporary))
	}
	for i := range m.Elements {
		e := &m.Elements[i]
		if id, ok := event.ParseSub(e.Sub); ok && id != (event.StreamID{}) && len(e.Value) > 0 {
			_, fields := event.StreamRow(e.Sub, e.Value)
			dst = command(dst, "XADD", append([][]byte{m.Key, id.Append(nil)}, fields...)...)
		}
	}
	for _, kind := range []byte("gcp") {
		for i := range m.Elements {
			if e := &m.Elements[i]; e.Sub[0] == kind && len(e.Value) > 0 {
				dst = groupRow(dst, m.Key, e)
			}
		}
	}
	for _, kind := range []byte("pcg\x01") {
		for i := range m.Elements {
			if e := &m.Elements[i]; e.Sub[0] == kind && len(e.Value) == 0 {
				dst = removedRow(dst, m.Key, e)
			}
		}
	}
	state := bytes.Split(m.Value, []byte{' '}) // last id, first id, highest deleted id, entries added, entries
	if len(state) != 5 {
		return dst, errAnew
	}
	return command(dst, "XSETID", m.Key, state[0], []byte("ENTRIESADDED"), state[3], []byte("MAXDELETEDID"), state[2]), nil
}

// groupRow appends the commands that write a row about a group. cluster/command draws the rows.
func groupRow(dst, key []byte, e *event.Element) []byte {
	_, texts := event.StreamRow(e.Sub, e.Value)
	if e.Sub[0] == 'g' {
		verb := "CREATE"
		if e.Exists {
			verb = "SETID"
		}
		return command(dst, "XGROUP", []byte(verb), key, e.Sub[1:], texts[0], []byte("ENTRIESREAD"), texts[1])
	}
	group, rest, ok := rdb.CutRowName(e.Sub[1:])
	switch {
	case !ok:
	case e.Sub[0] == 'c' && !e.Exists:
		return command(dst, "XGROUP", []byte("CREATECONSUMER"), key, group, rest)
	case e.Sub[0] == 'p':
		return command(dst, "XCLAIM", key, group, texts[0], []byte("0"), rdb.RowID(e.Sub).Append(nil),
			[]byte("TIME"), texts[1], []byte("RETRYCOUNT"), texts[2], []byte("FORCE"), []byte("JUSTID"))
	}
	return dst
}

func removedRow(dst, key []byte, e *event.Element) []byte {
	if id, ok := event.ParseSub(e.Sub); ok {
		return command(dst, "XDEL", key, id.Append(nil))
	}
	if e.Sub[0] == 'g' {
		return command(dst, "XGROUP", []byte("DESTROY"), key, e.Sub[1:])
	}
	group, rest, ok := rdb.CutRowName(e.Sub[1:])
	switch {
	case !ok:
	case e.Sub[0] == 'p':
		return command(dst, "XACK", key, group, rdb.RowID(e.Sub).Append(nil))
	case e.Sub[0] == 'c':
		return command(dst, "XGROUP", []byte("DELCONSUMER"), key, group, rest)
	}
	return dst
}
