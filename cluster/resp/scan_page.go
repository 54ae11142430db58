package resp

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

const (
	// pagePartitions bounds the partitions of a page with a smaller COUNT. Each may cost a read from the disk.
	pagePartitions = 256
	// widestWave bounds the partitions that a page asks at once. Each may reply a megabyte.
	widestWave = 32
	// fullPage is the size from which a page takes no further partition's keys.
	fullPage = 1 << 20
)

// scanPage is a reply to SCAN while it is built. It takes the pages of successive partitions until they have
// examined COUNT keys together.
type scanPage struct {
	at   *cursors.Cursor // the position behind the keys
	end  int             // the scan is complete when at reaches this partition
	left int64           // keys that may still be examined

	taken    int // the partitions' pages so far
	examined int64
	count    int
	keys     []byte // so many bulk strings
	failure  []byte // the error of the first partition
}

// fill asks the partitions in waves, until the page or the scan is complete.
func (s *scanPage) fill(rd *round, spec *command.Spec, args [][]byte) {
	rd.finish()
	most := max(int(s.left), pagePartitions)
	for more := true; more && s.skipUncovered() && s.taken < most; {
		wave := s.nextWave(rd, spec, args, min(s.waveWidth(), most-s.taken))
		for _, part := range wave.parts {
			rd.start(part)
		}
		// A cluster port forwards, because the client can't follow a MOVED for one partition. A page that has
		// advanced doesn't wait for an election: it ends before that partition, and the next call waits.
		rd.lanes.relay, rd.lanes.hurried = rd.lanes.cluster, s.taken > 0
		rd.lanes.run()
		for _, part := range wave.parts {
			more = more && s.skipUncovered() && s.take(part.Reply.Buf)
		}
		rd.end(wave.size())
	}
	s.skipUncovered()
}

// skipUncovered moves the position to the next partition that the scan covers. It returns false at the end.
func (s *scanPage) skipUncovered() bool {
	for s.at.Partition < s.end && !s.at.Only.Has(s.at.Partition) {
		s.at.Partition, s.at.From = s.at.Partition+1, nil
	}
	return s.at.Partition < s.end
}

// waveWidth returns how many partitions to ask at once: as many as the rest of COUNT should last for. A cursor has
// one position, so the replies behind the page's end are wasted. Therefore a wave at most doubles the partitions.
func (s *scanPage) waveWidth() int {
	likely := int64(s.taken) * s.left / max(s.examined, 1)
	return max(1, int(min(likely, int64(s.taken), widestWave)))
}

// nextWave returns a call with a part for each of the next partitions.
func (s *scanPage) nextWave(rd *round, spec *command.Spec, args [][]byte, width int) *call {
	wave := rd.replies.newCall()
	wave.Spec = spec
	options := slices.Concat(args[2:], [][]byte{[]byte("COUNT"), strconv.AppendInt(nil, s.left, 10)}) // the last holds
	for p, from := s.at.Partition, s.at.From; p < s.end && len(wave.parts) < width; p, from = p+1, nil {
		if s.at.Only.Has(p) {
			part := rd.newPart(wave, rd.session.ns, p, rd.session.readonly, false)
			part.Args = append([][]byte{args[0], from}, options...)
		}
	}
	return wave
}

// take adds the reply of the partition at the position, if it fits. It reports whether the page has room for more.
func (s *scanPage) take(reply []byte) (more bool) {
	next, keys, ok := splitScan(reply)
	if !ok {
		if s.taken == 0 { // otherwise the next call begins with this partition, and gets its error
			s.failure = append([]byte{}, reply...)
		}
		return false
	}
	examined, known := examinedKeys(reply)
	if s.taken > 0 && max(examined, int64(arrayLen(keys))) > s.left {
		return false
	}
	s.taken, s.examined, s.left = s.taken+1, s.examined+examined, s.left-examined
	s.count, s.keys = s.count+arrayLen(keys), append(s.keys, keys[valueHead(keys):]...)
	if s.at.From = bytes.Clone(next); next == nil {
		s.at.Partition++
	}
	return known && s.left > 0 && len(s.keys) < fullPage
}

// examinedKeys returns the number of keys that a partition has examined for its last page. Its other pages don't
// tell, and neither does a leader of release 1.5.0 or earlier. Those may have spent all of COUNT.
func examinedKeys(page []byte) (n int64, known bool) {
	next := page[valueHead(page):]
	if next[0] != ':' {
		return 0, false
	}
	return command.ParseInt(next[1 : valueHead(next)-2])
}

// answer sends the page and stores the cursor for the next one.
func (s *scanPage) answer(q *replies) {
	if s.failure != nil {
		q.raw(s.failure)
		return
	}
	var next uint64
	if s.at.Partition < s.end {
		next = q.session.srv.cursors.Add(q.session.id, *s.at)
	}
	var keys command.Reply
	keys.Array(s.count)
	answerScan(q, next, append(keys.Buf, s.keys...))
}
