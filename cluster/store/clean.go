package store

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// cleanQueue holds the clean-up jobs for Clean. Each job is a row of the engine. Jobs that were
// queued after the store was opened are also in memory, so that Clean needn't search for them among
// the deleted rows of finished jobs.
type cleanQueue struct {
	jobs  []cleanJob // oldest first
	bytes int
	// scan says that the engine may have job rows that aren't in jobs: from before the store was
	// opened, or because jobs was full. Clean scans the job rows from at.job on.
	scan bool
	at   struct {
		job []byte // the next job row to scan
		row []byte // the next row that the current job removes
	}
}

type cleanJob struct{ key, row []byte }

// queueBytes bounds the jobs kept in memory.
const queueBytes = 1 << 20

func (q *cleanQueue) add(key, row []byte) {
	if q.bytes += len(key) + len(row); q.bytes > queueBytes {
		q.bytes -= len(key) + len(row)
		q.scan, q.at.job = true, nil // restart a scan that is under way: it may be past this job
		return
	}
	q.jobs = append(q.jobs, cleanJob{key: bytes.Clone(key), row: bytes.Clone(row)})
}

// pop removes the first n jobs.
func (q *cleanQueue) pop(n int) {
	for _, j := range q.jobs[:n] {
		q.bytes -= len(j.key) + len(j.row)
	}
	clear(q.jobs[:n])
	if q.jobs = q.jobs[n:]; len(q.jobs) == 0 {
		q.jobs = nil
	}
}

// CleanDue reports whether Clean may have something to do. Only the goroutine that applies may call
// it.
func (s *Store) CleanDue() bool { return s.queue.due() || s.reclaimDue() }

func (q *cleanQueue) due() bool { return len(q.jobs) > 0 || q.scan }

// Clean removes rows that nothing refers to, at most about limit of them: elements of dead
// generations, rows of indexes left by range deletes, and tombstones at or below the watermark. more
// reports whether there is more to do. Clean changes nothing that a read or a checksum sees, and
// each replica cleans for itself. Only the goroutine that applies may call it, between commits. A
// limit of a thousand takes about a millisecond.
func (s *Store) Clean(limit int) (more bool, err error) {
	var batch engine.Batch
	c := cleaner{s: s, rows: trialReader{s}, batch: &batch, left: max(limit, 1)}
	finished, err := c.run()
	if preload.IsMiss(err) {
		c.lookAhead(finished)
		if c.left < max(limit, 1) { // what was done before the miss stays done
			err = nil
		}
	}
	if err == nil && batch.Count() > 0 {
		err = s.write(&batch)
	}
	if err != nil {
		return false, fmt.Errorf("store: clean %s: %w", s.id, err)
	}
	s.queue.pop(finished)
	return s.CleanDue(), nil
}

type cleaner struct {
	s     *Store
	rows  engine.Reader
	batch *engine.Batch
	left  int
	buf   []byte
	// indexes may have entries for the hash whose rows are being removed.
	indexes []*secondary
	update  indexUpdate
	entry   indexEntry
}

// run executes jobs until it has used up c.left. It returns how many of the jobs in memory are
// finished.
func (c *cleaner) run() (finished int, err error) {
	q := &c.s.queue
	for i := range q.jobs {
		if c.left <= 0 {
			return i, nil
		}
		done, err := c.job(q.jobs[i].key, q.jobs[i].row)
		if err != nil || !done {
			return i, err
		}
	}
	if c.left > 0 && q.scan {
		err = c.scan(q)
	}
	if err == nil && c.left > 0 && c.s.reclaimDue() {
		err = c.reclaim()
	}
	return len(q.jobs), err
}

// scan continues the scan of the job rows.
func (c *cleaner) scan(q *cleanQueue) error {
	lower, upper := []byte{famCleanup}, []byte{famCleanup + 1}
	if len(q.at.job) > 0 {
		lower = q.at.job
	}
	ended := true
	err := scan(c.rows, lower, upper, func(key, row []byte) (bool, error) {
		q.at.job = append(q.at.job[:0:0], key...)
		if ended = false; c.left > 0 {
			done, err := c.job(key, row)
			if err != nil {
				return false, err
			}
			ended = done
		}
		return ended, nil
	})
	if err == nil && ended {
		q.scan, q.at.job = false, nil
	}
	return err
}

// jobsAhead is the number of jobs whose rows are loaded together.
const jobsAhead = 64

// lookAhead finds the first misses of the jobs that follow the finished ones.
func (c *cleaner) lookAhead(finished int) {
	q, left := &c.s.queue, jobsAhead
	touch := func(key, row []byte) (bool, error) {
		if len(key) > 1 && key[1] == cleanGeneration {
			for _, family := range familiesOf(row) {
				_, _ = hasRows(c.rows, append([]byte{family}, key[2:]...))
			}
		}
		left--
		return left > 0, nil
	}
	for i := finished + 1; i < len(q.jobs) && left > 0; i++ {
		_, _ = touch(q.jobs[i].key, q.jobs[i].row)
	}
	if finished == len(q.jobs) && len(q.at.job) > 0 {
		_ = scan(c.rows, append(bytes.Clone(q.at.job), 0), []byte{famCleanup + 1}, touch)
	}
}

// familiesOf returns the families in which a dead generation has rows, given the row of its job.
func familiesOf(job []byte) []byte {
	if len(job) > 1 && event.Type(job[1]) != event.TypeZSet {
		return []byte{famElement}
	}
	return []byte{famElement, famScore}
}

// job executes one job and reports whether it is finished.
func (c *cleaner) job(key, row []byte) (done bool, err error) {
	if err := checkRow("clean-up", row, 1); err != nil {
		return false, err
	}
	if len(key) < 2 {
		return false, corruptf("clean-up row: key % x", key)
	}
	switch key[1] {
	case cleanGeneration:
		done, err = c.generation(key, row)
	case cleanRange:
		done, err = c.sweep(key, row)
	default:
		return false, formatf("clean-up row of kind %d: it was written by a newer program", key[1])
	}
	if err != nil || !done {
		return false, err
	}
	c.batch.Delete(key)
	c.left--
	return true, nil
}

// generation removes rows of a dead generation and reports whether all are gone. The job's key
// after its first two bytes equals the elements' row keys after their family byte.
//
// It removes rows one by one. A range delete would remove them at once, but each range delete in a
// memtable slows down every get and every seek, wherever they read (DESIGN.md has the figures), and
// collections die all the time.
func (c *cleaner) generation(key, row []byte) (done bool, err error) {
	hash := len(row) > 1 && event.Type(row[1]) == event.TypeHash
	if hash {
		c.indexes = c.hashIndexes(key)
	}
	families := familiesOf(row)
	if at := c.s.queue.at.row; len(at) > 0 && at[0] == famScore && hasPrefix(at[1:], key[2:]) {
		families = families[1:] // its element rows are gone
	}
	for _, family := range families {
		c.buf = append(append(c.buf[:0], family), key[2:]...)
		if done, err := c.prefix(c.buf, hash); err != nil || !done {
			return false, err
		}
	}
	return true, nil
}

// prefix removes rows whose keys start with prefix, at most c.left of them. It continues where the
// last call for the same prefix ended; otherwise the engine would walk over everything that was
// already removed. The fields of a hash may have rows in the indexes, which go too.
func (c *cleaner) prefix(prefix []byte, hash bool) (done bool, err error) {
	at := &c.s.queue.at.row
	lower := prefix
	if hasPrefix(*at, prefix) {
		lower = *at
	}
	*at = append((*at)[:0], lower...)
	it, err := c.rows.NewIterator(lower, prefixEnd(nil, prefix))
	if err != nil {
		return false, iterateError(prefix, err)
	}
	defer it.Close()
	var e element
	for it.First(); it.Valid() && c.left > 0; it.Next() {
		c.batch.Delete(it.Key())
		*at = append((*at)[:0], it.Key()...)
		c.left--
		if !hash {
			continue
		}
		if err := decodeElement(&e, it.Value()); err != nil {
			return false, err
		}
		if e.expireAt != 0 {
			c.batch.Delete(appendFieldExpiryKey(nil, e.expireAt, it.Key()))
		}
		if err := c.removeEntries(it.Key(), it.Value()); err != nil {
			return false, err
		}
	}
	return !it.Valid(), iterateError(prefix, it.Err())
}

// sweep walks once through the indexes, in pieces: the expiries of keys, the secondary indexes, and the
// expiries of fields. It removes the rows that a range delete has left behind. Its progress is only in
// memory, so after a restart it starts again.
func (c *cleaner) sweep(job, row []byte) (done bool, err error) {
	f := rowDecoder{p: row[1:]}
	start := f.lengthPrefixed()
	end := f.p
	if f.bad {
		return false, corruptf("clean-up row of a range: % x", row[:min(len(row), 64)])
	}
	sweep := &c.s.expirySweep
	if !bytes.Equal(sweep.job, job) {
		sweep.job = append(sweep.job[:0], job...)
		sweep.at = append(sweep.at[:0], famExpiry)
	}
	live := map[byte]func(row, start, end []byte) (bool, error){
		famExpiry: c.keyExpires, famIndex: c.entryStays, famFieldExpiry: c.fieldExpires,
	}
	expiry := ExpiryRows()
	for _, rows := range slices.Concat(expiry[:1], c.s.indexRows(start, end), expiry[1:]) {
		if bytes.Compare(sweep.at, rows.Upper) >= 0 {
			continue
		}
		if bytes.Compare(sweep.at, rows.Lower) < 0 {
			sweep.at = append(sweep.at[:0], rows.Lower...)
		}
		stays := func(row, _ []byte) (bool, error) { return live[row[0]](row, start, end) }
		if done, err := c.removeStale(&sweep.at, rows.Upper, stays); err != nil || !done {
			return false, err
		}
		sweep.at = append(sweep.at[:0], rows.Upper...)
	}
	sweep.job = sweep.job[:0]
	return true, nil
}

// removeStale visits the rows from at on, at most c.left of them, and removes those that don't stay. It moves at
// past the rows that are decided. After a miss, it visits further rows only to find their misses.
func (c *cleaner) removeStale(at *[]byte, upper []byte, stays func(row, value []byte) (bool, error)) (bool, error) {
	left, ahead, done := c.left, c.left, true
	err := scan(c.rows, bytes.Clone(*at), upper, func(row, value []byte) (bool, error) {
		if done = c.left > 0 && ahead > 0; !done {
			return false, nil
		}
		ahead--
		keep, err := stays(row, value)
		if err != nil || c.s.Miss() != nil {
			return true, exceptMiss(err)
		}
		if c.left--; !keep {
			c.batch.Delete(row)
		}
		*at, left = append(append((*at)[:0], row...), 0), c.left
		return true, nil
	})
	c.left = left
	return done, cmp.Or(err, c.s.Miss())
}

// keyExpires reports whether a row of the expiry index must stay: it is of another key, or the key has that
// expiry.
func (c *cleaner) keyExpires(row, start, end []byte) (live bool, err error) {
	key, expireAt, err := splitExpiryKey(row)
	if err != nil || !within(key, start, end) {
		return true, err
	}
	live, c.buf, err = expiresAt(c.rows, c.buf, key, expireAt)
	return live, err
}

// fieldExpires is keyExpires for the index of fields.
func (c *cleaner) fieldExpires(row, start, end []byte) (live bool, err error) {
	var ok bool
	if c.buf, _, ok = cutEscaped(c.buf[:0], row[min(9, len(row)):]); !ok {
		return false, corruptf("field expiry row: key % x", row)
	}
	if !within(c.buf, start, end) {
		return true, nil
	}
	live, c.buf, err = fieldExpiresAt(c.rows, c.buf, row)
	return live, err
}

func within(key, start, end []byte) bool {
	return string(key) >= string(start) && (len(end) == 0 || string(key) < string(end))
}

// CountCleanups counts the jobs that wait for Clean, up to limit. Any goroutine may call it.
func (s *Store) CountCleanups(limit int) (n int, err error) {
	prefix := []byte{famCleanup}
	err = scan(s.engine, prefix, prefixEnd(nil, prefix), func(_, _ []byte) (bool, error) {
		n++
		return n < limit, nil
	})
	return n, err
}
