package event

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
)

// LineKind is the kind of a line of the JSON.
type LineKind uint8

const (
	// LineChange shows one mutation.
	LineChange LineKind = 0
	// LineFiltered stands for consecutive mutations of an event that were left out. It gives their
	// digests, so that the chain still closes.
	LineFiltered LineKind = 1
	// LineHeartbeat says that the stream is complete up to a position.
	LineHeartbeat LineKind = 2
	// LineSnapshotBegin says that the stream can't continue from the last event. The events between
	// that one and the line's position are missing, and the state at the position follows in rows.
	LineSnapshotBegin LineKind = 3
	// LineSnapshotRow shows a key or a part of one.
	LineSnapshotRow LineKind = 4
	// LineSnapshotEnd says that all rows came.
	LineSnapshotEnd LineKind = 5
)

// lineOps are the op fields of lines that show no mutation.
var lineOps = [...]string{
	LineFiltered: "filtered", LineHeartbeat: "heartbeat", LineSnapshotBegin: "snapshot-begin", LineSnapshotEnd: "snapshot-end",
}

// String returns the name of the kind. For lines without a mutation it is their op in the JSON.
func (k LineKind) String() string {
	switch {
	case k == LineChange:
		return "change"
	case k == LineSnapshotRow:
		return "snapshot-row"
	case int(k) < len(lineOps):
		return lineOps[k]
	}
	return "line" + strconv.Itoa(int(k))
}

func parseLineOp(text []byte) (LineKind, bool) {
	for k, op := range lineOps {
		if op != "" && string(text) == op {
			return LineKind(k), true
		}
	}
	return 0, false
}

// Line is one parsed line of the JSON.
type Line struct {
	Kind LineKind
	// Debezium marks a line in Debezium's envelope.
	Debezium bool
	// Stamp is the event's stamp. A change's line doesn't have the chain before, so PrevChain is
	// zero. In lines of other kinds the fields mean:
	//
	//	heartbeat        Position: the stream is complete up to there. Prev: the last event.
	//	                 Chain: the chain after that event
	//	snapshot-begin   Position: the last event in the snapshot. Prev: the last event delivered
	//	                 before. Chain: the chain at Position
	//	a row            Position and Prev as in the begin. Chain: the rolling chain after the row
	//	snapshot-end     Position and Prev as in the begin. Chain: the rolling chain.
	//	                 PrevChain: the chain at Position
	Stamp Stamp
	// Seq is the mutation's number in its event (of filtered mutations, the number of the first),
	// and Of is the number of mutations in the event. For a row, Seq is its number in the snapshot
	// and Of is 0.
	Seq, Of uint32
	// Time is the event's time. For a heartbeat it is the wall clock up to which the stream is
	// complete, for a snapshot the time of its last event.
	Time int64
	// Digests are the digests of filtered mutations. They belong to the parser and are valid until
	// its next Parse.
	Digests []Digest
	// Rows is the number of rows of a snapshot, given at its end.
	Rows uint64
	// Check is a digest of the whole line, for a heartbeat or a snapshot's begin. If the line is
	// Large, it is the mutation's digest.
	Check Digest
	// TakesOver is nil unless the line names the stream that it continues.
	TakesOver *Predecessor
	// Large says that the line lacks the mutation's content.
	Large Large
	// Mutation has the content that the JSON shows. Floor and ExpiryVersion equal the version if
	// the op raises them, and are zero otherwise. Count is the length of a bitmap. A pop sets
	// Popped and has no Elements.
	//
	// The JSON doesn't have Generation, KeyVersion, Tombstone, ElementTombstones, Before and other
	// Counts. Of elements it lacks Exists, Was and item keys.
	Mutation Mutation
}

// AppendFiltered appends the line that stands for mutations that were left out: len(digests) of
// them, beginning with number first, from an event that has of mutations. Like the other Append
// functions for lines it ends with a line feed.
//
//	cluster, namespace, partition, position, seq, of, prev_position, ts
//	          as in AppendJSON; seq is the number of the first one
//	op        "filtered"
//	digests   64 hexadecimal digits for each (DigestOf)
//	chain     the chain after the event
func AppendFiltered(dst []byte, st *Stamp, time int64, first, of uint32, digests []Digest) []byte {
	dst = appendWhere(dst, st)
	dst = append(dst, `","seq":`...)
	dst = strconv.AppendUint(dst, uint64(first), 10)
	dst = append(dst, `,"of":`...)
	dst = strconv.AppendUint(dst, uint64(of), 10)
	dst = append(dst, `,"prev_position":"`...)
	dst = appendWhen(st.Prev.Append(dst), time)
	dst = append(dst, `","op":"filtered","digests":[`...)
	for i := range digests {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(hex.AppendEncode(append(dst, '"'), digests[i][:]), '"')
	}
	return appendChainEnd(append(dst, ']'), st.Chain)
}

// FilteredBytes returns an upper bound for the length of a filtered line with that many digests. It
// excludes cluster and namespace, of which each byte may take six.
func FilteredBytes(digests int) int { return 512 + digests*(2*sha256.Size+3) }

// AppendHeartbeat appends the line that says that the stream is complete up to position. last is
// the last event:
//
//	cluster, namespace, partition, position
//	last_position   the last event; "0-0" if there is none
//	ts              the wall clock up to which the stream is complete
//	op              "heartbeat"
//	digest          covers the line: SHA-256( chain | header of kind 2 ), where the header has the
//	                last event as the one before, and no mutations
//	chain           the chain after the last event
func AppendHeartbeat(dst []byte, last *Stamp, position Position, time int64, scratch *Scratch) []byte {
	st := *last
	st.Position, st.Prev = position, last.Position
	check := st.check(heartbeatFormat, time, scratch)
	dst = appendWhere(dst, &st)
	dst = append(dst, `","last_position":"`...)
	dst = appendWhen(st.Prev.Append(dst), time)
	dst = append(dst, `","op":"heartbeat","digest":"`...)
	dst = append(hex.AppendEncode(dst, check[:]), '"')
	return appendChainEnd(dst, st.Chain)
}

// AppendSnapshotBegin appends the line that begins a snapshot. base is the stamp of the last event
// in the snapshot, with the chain at that event. base.Prev is the last event that the stream
// delivered before. time is the time of base's event.
//
//	cluster, namespace, partition, position, prev_position, ts   base's
//	op                                                           "snapshot-begin"
//	digest                                                       covers the line (SnapshotChain)
//	chain                                                        the chain at the position
func AppendSnapshotBegin(dst []byte, base *Stamp, time int64, scratch *Scratch) []byte {
	check := SnapshotChain(base, time, scratch)
	dst = appendSnapshotHead(dst, base, time)
	dst = append(dst, `","op":"snapshot-begin","digest":"`...)
	dst = append(hex.AppendEncode(dst, check[:]), '"')
	return appendChainEnd(dst, base.Chain)
}

func appendSnapshotHead(dst []byte, base *Stamp, time int64) []byte {
	dst = appendWhere(dst, base)
	dst = append(dst, `","prev_position":"`...)
	return appendWhen(base.Prev.Append(dst), time)
}

// AppendSnapshotRow appends the line of a snapshot's row. It is like the line of AppendJSON, with
// these differences:
//
//   - seq is the row's number from 0, and there is no of
//   - prev_position is the same as in the snapshot's begin
//   - "snapshot":true stands before op
//   - prev gives the version of each element
//   - chain is the rolling chain after the row (RowChain)
func AppendSnapshotRow(dst []byte, base *Stamp, time int64, row uint32, m *Mutation, names Names, rolling Chain) []byte {
	dst = appendWhere(dst, base)
	dst = append(dst, `","seq":`...)
	dst = strconv.AppendUint(dst, uint64(row), 10)
	dst = append(dst, `,"prev_position":"`...)
	dst = appendWhen(base.Prev.Append(dst), time)
	dst = append(dst, `","snapshot":true,"op":`...)
	dst = appendMutationJSON(dst, m, names)
	return appendChainEnd(dst, rolling)
}

// AppendSnapshotEnd appends the line that ends a snapshot:
//
//	cluster, namespace, partition, position, prev_position, ts   as in its begin
//	op                                                           "snapshot-end"
//	rows                                                         the number of rows
//	base_chain                                                   the chain at the position
//	chain                                                        the rolling chain after the last row
func AppendSnapshotEnd(dst []byte, base *Stamp, time int64, rows uint64, rolling Chain) []byte {
	dst = appendSnapshotHead(dst, base, time)
	dst = append(dst, `","op":"snapshot-end","rows":`...)
	dst = strconv.AppendUint(dst, rows, 10)
	dst = append(dst, `,"base_chain":"`...)
	dst = append(hex.AppendEncode(dst, base.Chain[:]), '"')
	return appendChainEnd(dst, rolling)
}

// check returns a digest of the whole content of a line without mutations.
func (st *Stamp) check(format byte, time int64, scratch *Scratch) Digest {
	b := append(scratch.event[:0], st.Chain[:]...)
	b = appendHeader(b, format, st, time, 0)
	scratch.event = b
	return sha256.Sum256(b)
}

// SnapshotChain returns the start of the rolling chain of a snapshot's rows: SHA-256( chain at its
// position | header of kind 3, without mutations ). It ties the rows to their snapshot, so that
// they don't pass for rows of another one.
func SnapshotChain(base *Stamp, time int64, scratch *Scratch) Chain {
	return Chain(base.check(snapshotFormat, time, scratch))
}

// RowChain returns the rolling chain after one more row: SHA-256( rolling chain before | 4 | digest
// of the row ). The mutation must have Row set.
func RowChain(rolling Chain, m *Mutation, names Names, scratch *Scratch) Chain {
	return rowChain(rolling, DigestOf(m, names, scratch), scratch)
}

func rowChain(rolling Chain, d Digest, scratch *Scratch) Chain {
	b := append(scratch.event[:0], rolling[:]...)
	b = append(append(b, rowFormat), d[:]...)
	scratch.event = b
	return sha256.Sum256(b)
}

// AppendLine appends a parsed line in its original format, with a line feed.
func AppendLine(dst []byte, l *Line, names Names) []byte {
	switch l.Kind {
	case LineFiltered:
		return AppendFiltered(dst, &l.Stamp, l.Time, l.Seq, l.Of, l.Digests)
	case LineHeartbeat:
		last := l.Stamp
		last.Position = l.Stamp.Prev
		return AppendHeartbeat(dst, &last, l.Stamp.Position, l.Time, &Scratch{})
	case LineSnapshotBegin:
		return AppendSnapshotBegin(dst, &l.Stamp, l.Time, &Scratch{})
	case LineSnapshotEnd:
		base := l.Stamp
		base.Chain = l.Stamp.PrevChain
		return AppendSnapshotEnd(dst, &base, l.Time, l.Rows, l.Stamp.Chain)
	}
	if l.Large.Bytes != 0 {
		return appendLarge(dst, l, names)
	}
	if l.Debezium {
		return appendDebezium(dst, &l.Stamp, l.Time, l.Seq, l.Of, &l.Mutation, names)
	}
	if l.Kind == LineSnapshotRow {
		return AppendSnapshotRow(dst, &l.Stamp, l.Time, l.Seq, &l.Mutation, names, l.Stamp.Chain)
	}
	return appendChange(dst, &l.Stamp, l.Time, l.Seq, l.Of, &l.Mutation, names)
}

// AppendLineText appends any line in the form for people: see AppendText.
func AppendLineText(dst []byte, l *Line, names Names) []byte {
	st := &l.Stamp
	if l.Large.Bytes != 0 {
		dst = appendTextHead(dst, st.Position, "."+strconv.FormatUint(uint64(l.Seq), 10), l.Time, l.Mutation.Op.String())
		dst = brief.key(append(append(dst, l.Mutation.Type.String()...), "  "...), l.Mutation.Key)
		dst = strconv.AppendUint(append(dst, "  left out, because it is too large: "...), l.Large.Bytes, 10)
		return append(dst, " bytes\n"...)
	}
	switch l.Kind {
	case LineChange:
		return appendChangeText(dst, st, l.Time, uint64(l.Seq), l.Mutation.Op.String(), &l.Mutation, names)
	case LineSnapshotRow:
		return appendChangeText(dst, st, l.Time, uint64(l.Seq), "row", &l.Mutation, names)
	case LineFiltered:
		dst = appendTextHead(dst, st.Position, "."+strconv.FormatUint(uint64(l.Seq), 10), l.Time, "filtered")
		dst = strconv.AppendInt(dst, int64(len(l.Digests)), 10)
		dst = strconv.AppendUint(append(dst, " of "...), uint64(l.Of), 10)
		return append(dst, " changes left out\n"...)
	}
	dst = appendTextHead(dst, st.Position, "", l.Time, textOps[l.Kind])
	switch l.Kind {
	case LineHeartbeat:
		dst = st.Prev.Append(append(dst, "everything came; the last event is "...))
	case LineSnapshotBegin:
		dst = st.Prev.Append(append(dst, "snapshot begins; what came after "...))
		dst = append(dst, " and up to here is missing"...)
	case LineSnapshotEnd:
		dst = strconv.AppendUint(append(dst, "snapshot ends after "...), l.Rows, 10)
		dst = append(dst, " rows"...)
	}
	return append(dst, '\n')
}

var textOps = [...]string{LineHeartbeat: "beat", LineSnapshotBegin: "begin", LineSnapshotEnd: "end"}
