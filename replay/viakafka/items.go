package viakafka

import (
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/zankv/zankv/cdc/client/replaypb"

	"github.com/zankv/zankv/cdc/event"
)

// The body of a frame is a sequence of items. Each has a tag of 1 byte, a length of 4 bytes, and
// that many bytes of content. A reader refuses an unknown tag, and ignores unknown keys of JSON.
//
//	tag             topic       content
//	 1 names        log, state  cluster ids by number, each a uvarint length and text; valid for
//	                            the rest of the frame
//	 2 event        log         uvarint term, uvarint index, chain (32), the logged event
//	 3 bookmark     log         position (16), the wall clock of the source's replica (8)
//	 4 moment       log         a ConfirmResponse of replay.proto
//	 5 base         state       JSON of base
//	 6 rows         state       rows of the snapshot, as an event in its logged form
//	 7 end          state       the number of rows (8)
//	 8 abort        state       text: why the snapshot won't be completed
//	 9 directory    catalog     JSON: a list of Entry
//	10 library      catalog     JSON of published
//	11 ack          acks        JSON of ack
const (
	tagNames     = 1
	tagEvent     = 2
	tagBookmark  = 3
	tagMoment    = 4
	tagBase      = 5
	tagRows      = 6
	tagEnd       = 7
	tagAbort     = 8
	tagDirectory = 9
	tagLibrary   = 10
	tagAck       = 11

	itemHead      = 5
	bookmarkBytes = 24
)

// Entry describes a namespace of the source.
type Entry struct {
	Name string `json:"name"`
	// Home is the namespace that it is a database of, and Number that of the database. For other
	// namespaces they are Name and 0.
	Home       string `json:"home"`
	Number     int    `json:"number"`
	Hash       string `json:"hash"`
	Partitions uint32 `json:"partitions"`
	// Growths are those of the namespace, oldest first. Release 1.2.0 neither writes nor reads them.
	Growths []*replaypb.Growth `json:"growths,omitempty"`
}

// published is a version of a library of functions. Code is empty for a deletion.
type published struct {
	// IndexOf takes the place of Namespace in the definition of an index. So an earlier release, which
	// would take it for functions, carries it nowhere.
	IndexOf string `json:"index_of,omitempty"`
	// ProfileOf does the same for a profile or a script.
	ProfileOf string `json:"profile_of,omitempty"`

	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Time      int64  `json:"time"`
	Code      []byte `json:"code"`
}

// base is changefeed.Base. A gap is a list of its two times.
type base struct {
	Position event.Position      `json:"position"`
	Chain    event.Chain         `json:"chain"`
	Time     int64               `json:"time"`
	Keys     uint64              `json:"keys"`
	Horizons map[string]int64    `json:"horizons"`
	Gaps     map[string][2]int64 `json:"gaps"`
}

// ack is a message of a target about a partition of the source.
type ack struct {
	Target    string        `json:"target"`
	Namespace string        `json:"namespace"`
	Partition uint32        `json:"partition"`
	History   event.History `json:"history"`
	// The target has every change up to Time.
	Time int64 `json:"time,omitempty"`
	// Request, a random number, asks for a snapshot with tombstones, at or after AtLeast, of the
	// keys after AfterKey. Begun says that the target has got its beginning, and waits for more.
	// Cancel says that it has stopped reading.
	Request  uint64         `json:"request,omitempty"`
	AtLeast  event.Position `json:"at_least,omitzero"`
	AfterKey []byte         `json:"after_key,omitempty"`
	Begun    bool           `json:"begun,omitempty"`
	Cancel   bool           `json:"cancel,omitempty"`
}

// appendItem appends an item whose content the function appends.
func appendItem(b []byte, tag byte, content func([]byte) []byte) []byte {
	begin := len(b) + itemHead
	b = content(append(b, tag, 0, 0, 0, 0))
	le.PutUint32(b[begin-4:], uint32(len(b)-begin))
	return b
}

func appendBytes(b []byte, tag byte, content []byte) []byte {
	return appendItem(b, tag, func(b []byte) []byte { return append(b, content...) })
}

func appendJSON(b []byte, tag byte, v any) []byte {
	content, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types above always have a JSON form
	}
	return appendBytes(b, tag, content)
}

func appendNames(b []byte, names event.Names) []byte {
	return appendItem(b, tagNames, func(b []byte) []byte {
		for _, name := range names {
			b = appendText(b, name)
		}
		return b
	})
}

func appendEvent(b []byte, st *event.Stamp, ev *event.Event) []byte {
	return appendItem(b, tagEvent, func(b []byte) []byte {
		b = binary.AppendUvarint(binary.AppendUvarint(b, st.Position.Term), st.Position.Index)
		return appendLogged(append(b, st.Chain[:]...), ev)
	})
}

// appendLogged appends an event without the changes of the partition's own rows.
func appendLogged(b []byte, ev *event.Event) []byte {
	return event.Append(b, &event.Event{
		Format: event.FormatOf(ev.Mutations), Time: ev.Time, Wall: ev.Wall, Term: ev.Term, Mutations: ev.Mutations,
	})
}

func appendBookmark(b []byte, at event.Position, time int64) []byte {
	return appendItem(b, tagBookmark, func(b []byte) []byte {
		return le.AppendUint64(appendPosition(b, at), uint64(time))
	})
}

// cutItem returns the first item of a body.
func cutItem(body []byte) (tag byte, content, rest []byte, err error) {
	if len(body) < itemHead || int64(le.Uint32(body[1:])) > int64(len(body)-itemHead) {
		return 0, nil, nil, fmt.Errorf("%w: an item is longer than its frame", errDamaged)
	}
	end := itemHead + int(le.Uint32(body[1:]))
	return body[0], body[itemHead:end], body[end:], nil
}

// eachItem calls visit with every item of a body.
func eachItem(body []byte, visit func(tag byte, content []byte) error) error {
	for len(body) > 0 {
		tag, content, rest, err := cutItem(body)
		if err == nil {
			err = visit(tag, content)
		}
		if err != nil {
			return err
		}
		body = rest
	}
	return nil
}

func parseNames(content []byte) (names event.Names, err error) {
	for len(content) > 0 {
		name, rest, ok := cutText(content)
		if !ok {
			return nil, badItem(tagNames)
		}
		names, content = append(names, string(name)), rest
	}
	return names, nil
}

// parseEvent returns the parts of an event's item.
func parseEvent(content []byte) (at event.Position, chain event.Chain, logged []byte, err error) {
	for _, number := range []*uint64{&at.Term, &at.Index} {
		var used int
		if *number, used = binary.Uvarint(content); used <= 0 {
			return at, chain, nil, badItem(tagEvent)
		}
		content = content[used:]
	}
	if len(content) < len(chain) {
		return at, chain, nil, badItem(tagEvent)
	}
	return at, event.Chain(content[:len(chain)]), content[len(chain):], nil
}

func parseJSON(content []byte, v any) error {
	if err := json.Unmarshal(content, v); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return nil
}

func badItem(tag byte) error {
	return fmt.Errorf("%w: an item with tag %d is malformed", errDamaged, tag)
}

func unknownItem(tag byte) error { return fmt.Errorf("%w: it has an item with tag %d", errNewer, tag) }
