package robustness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

// Collections is a workload on keys of all types, beside the workload on strings. Most replies
// aren't checked. At the end the store must equal the feed's fold, and replicas must agree. The
// queues are checked in full: each has one client.
type Collections struct {
	*Workload
	// queues are, by client, the numbers that were certainly pushed to its list, and those that may
	// have been.
	queues []queue
	jobs   *jobs

	tally struct {
		sync.Mutex
		lines map[string]*tally // by line of mixes
		wrong []error           // errors that must not happen
	}
}

// tally counts the outcomes of a line: a value, nil or an error that the key's state explains, and
// no answer.
type tally struct{ succeeded, replied, failed int }

type queue struct {
	pushed, maybe []int
}

// NewCollections returns a workload that shares w's connections and its record of troubles.
func NewCollections(w *Workload, clients int) *Collections {
	c := &Collections{Workload: w, queues: make([]queue, clients), jobs: newJobs()}
	c.tally.lines = map[string]*tally{}
	for _, line := range mixes {
		c.tally.lines[line] = &tally{}
	}
	return c
}

// takers is the number of additional clients that wait for jobs.
const takers = 3

// Run runs the clients until ctx is done.
func (c *Collections) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for i := range len(c.queues) + takers {
		wg.Go(func() { c.client(ctx, i) })
	}
	wg.Wait()
}

func (c *Collections) client(ctx context.Context, id int) {
	s := &session{Workload: c.Workload, rng: rand.New(rand.NewPCG(c.Seed, uint64(1000+id))), id: id, node: id}
	s.connect()
	defer func() { s.client.Close() }()
	for n := 0; c.goesOn(ctx); n++ {
		switch {
		case id >= len(c.queues):
			c.jobs.take(s)
		case n%4 == 0:
			c.push(s, n)
		case n%8 == 1:
			c.jobs.offer(s, id*1_000_000+n)
		case n%8 == 3:
			c.wrong(s.pair())
		default:
			c.mixed(s)
		}
	}
}

func (c *Collections) wrong(err error) {
	if err != nil {
		c.tally.Lock()
		defer c.tally.Unlock()
		c.tally.wrong = append(c.tally.wrong, err)
	}
}

// push appends a number to the client's own list, alone or in a transaction.
func (c *Collections) push(s *session, n int) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	key := s.client.prefix + queueKey(s.id)
	var err error
	if s.rng.IntN(2) == 0 {
		err = s.client.redis.RPush(ctx, key, n).Err()
	} else {
		_, err = s.client.redis.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.RPush(ctx, key, n)
			p.HIncrBy(ctx, key+":h", "pushes", 1)
			return nil
		})
	}
	q := &c.queues[s.id]
	if err == nil {
		q.pushed = append(q.pushed, n)
		s.count()
		return
	}
	if _, refused := classify(err); refused == nil {
		q.maybe = append(q.maybe, n)
	}
	s.moveOn(err)
}

func queueKey(id int) string { return fmt.Sprintf("q:{%d}", id) }

// CheckQueues compares the lists with the pushed numbers. Each acknowledged number must be there
// once and in order, no number twice, and no refused number at all. A push of unknown outcome may
// have come late.
func (c *Collections) CheckQueues(content map[string]Entry) error {
	for id, q := range c.queues {
		var certain []int
		seen := map[int]bool{}
		for _, item := range strings.Fields(content[queueKey(id)].Value) {
			n, err := strconv.Atoi(strings.Trim(item, `"`))
			if err != nil {
				return fmt.Errorf("robustness: list %s: item %s", queueKey(id), item)
			}
			if seen[n] {
				return fmt.Errorf("robustness: list %s has %d twice", queueKey(id), n)
			}
			seen[n] = true
			if !slices.Contains(q.maybe, n) {
				certain = append(certain, n)
			}
		}
		if !slices.Equal(certain, q.pushed) {
			return fmt.Errorf("robustness: list %s has %d, and what was acknowledged are %d", queueKey(id), certain, q.pushed)
		}
	}
	return nil
}

// mixes are command lines on keys that all clients share, all in one partition. %d is a small
// random number. Some lines change a key's type.
var mixes = []string{
	"HSET {c}h f%d %d f%d %d", "HDEL {c}h f%d f%d", "HINCRBY {c}h f%d %d", "HSETNX {c}h f%d %d", "HINCRBYFLOAT {c}h f%d 0.5",
	"LPUSH {c}l %d %d", "RPUSH {c}l %d", "LPOP {c}l %d", "RPOP {c}l", "LSET {c}l %d x%d", "LINSERT {c}l BEFORE %d y%d", "LREM {c}l 0 %d", "LTRIM {c}l 0 20",
	"LMOVE {c}l {c}l2 LEFT RIGHT", "RPOPLPUSH {c}l2 {c}l", "LMPOP 2 {c}l {c}l2 LEFT COUNT 2", "BLPOP {c}l {c}l2 0.01",
	"SADD {c}s m%d m%d m%d", "SREM {c}s m%d", "SPOP {c}s", "SMOVE {c}s {c}s2 m%d", "SINTERSTORE {c}s3 {c}s {c}s2", "SUNIONSTORE {c}s {c}s2 {c}s3",
	"ZADD {c}z %d m%d %d m%d", "ZADD {c}z GT CH %d m%d", "ZINCRBY {c}z 1.5 m%d", "ZREM {c}z m%d", "ZPOPMIN {c}z", "ZREMRANGEBYRANK {c}z 8 -1", "ZUNIONSTORE {c}z2 2 {c}z {c}s WEIGHTS 2 %d",
	"ZRANGESTORE {c}z3 {c}z 0 3", "BZPOPMAX {c}z {c}z2 0.01", "GEOADD {c}g 1.%d 2.%d p%d", "SETBIT {c}b %d00 1", "SETBIT {c}b %d000 0", "BITFIELD {c}b SET u8 #%d %d", "BITOP NOT {c}b2 {c}b", "PFADD {c}p e%d e%d",
	"PFMERGE {c}p2 {c}p", "APPEND {c}b x", "RENAME {c}l {c}l2", "RENAME {c}z {c}z3", "COPY {c}h {c}h2 REPLACE", "COPY {c}b {c}b3 REPLACE", "SORT {c}s ALPHA STORE {c}l2", "DEL {c}h", "DEL {c}z {c}s", "SET {c}h2 %d",
	"SET {c}l2 %d", "PEXPIRE {c}h 3%d0", "PEXPIRE {c}l 2%d0", "PERSIST {c}h", "EXPIRE {c}z 5%d00", "DEL {c}h2 {c}l2 {c}z3 {c}s3",
}

// mixed sends one line of mixes, or a few in a transaction.
func (c *Collections) mixed(s *session) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	number := 1
	if s.rng.IntN(5) == 0 {
		number = 2 + s.rng.IntN(3)
	}
	lines, args := make([]string, number), make([][]any, number)
	for i := range lines {
		lines[i], args[i] = s.drawn()
	}
	var errs []error
	if number == 1 {
		errs = []error{s.client.redis.Do(ctx, args[0]...).Err()}
	} else {
		errs = s.transact(ctx, args)
	}
	s.answered(c.count(lines, args, errs))
}

// transact sends commands between MULTI and EXEC, and returns the error of each. go-redis's own
// transactions hide the error of a command that was refused before EXEC.
func (s *session) transact(ctx context.Context, commands [][]any) []error {
	var sent []*redis.Cmd
	var exec *redis.Cmd
	_, _ = s.client.redis.Pipelined(ctx, func(p redis.Pipeliner) error { // each command has its error
		p.Do(ctx, "multi")
		for _, args := range commands {
			sent = append(sent, p.Do(ctx, args...))
		}
		exec = p.Do(ctx, "exec")
		return nil
	})
	refused := slices.ContainsFunc(sent, func(cmd *redis.Cmd) bool { return cmd.Err() != nil })
	replies, err := exec.Slice()
	if refused && err != nil && strings.HasPrefix(err.Error(), "EXECABORT") {
		err = errOtherRefused
	}
	errs := make([]error, len(sent))
	for i, cmd := range sent {
		switch {
		case cmd.Err() != nil:
			errs[i] = cmd.Err()
		case err != nil:
			errs[i] = err
		case replies[i] == nil:
			errs[i] = redis.Nil
		default:
			errs[i], _ = replies[i].(error)
		}
	}
	return errs
}

// errOtherRefused is the error of a command whose transaction was dropped because of another
// command.
var errOtherRefused = errors.New("robustness: another command of the transaction was refused")

// count counts the outcome of each line. It returns the first error that isn't the key's.
func (c *Collections) count(lines []string, args [][]any, errs []error) (trouble error) {
	c.tally.Lock()
	defer c.tally.Unlock()
	for i, err := range errs {
		t := c.tally.lines[lines[i]]
		switch {
		case err == nil:
			t.succeeded++
		case replied(err):
			t.replied++
		default:
			t.failed++
			if trouble == nil {
				trouble = err
			}
			if strings.HasPrefix(err.Error(), "ERR ") || strings.HasPrefix(err.Error(), "EXECABORT") || strings.HasPrefix(err.Error(), "CROSSSLOT") {
				c.tally.wrong = append(c.tally.wrong, fmt.Errorf("robustness: %v: %w", args[i], err))
			}
		}
	}
	return trouble
}

// Check compares content with what clients know of queues, jobs and pairs. Each line of mixes must
// have succeeded at least once, and none may have met an error that no state of the key explains.
func (c *Collections) Check(content map[string]Entry) error {
	errs := append([]error{c.CheckQueues(content), c.jobs.check(content), checkPairs(content)}, c.tally.wrong[:min(10, len(c.tally.wrong))]...)
	return errors.Join(append(errs, c.allSucceeded())...)
}

// allSucceeded returns an error that names the lines of mixes that haven't succeeded yet.
func (c *Collections) allSucceeded() error {
	c.tally.Lock()
	defer c.tally.Unlock()
	var errs []error
	for line, t := range c.tally.lines {
		if t.succeeded == 0 {
			errs = append(errs, fmt.Errorf("robustness: %s never succeeded: %+v", line, *t))
		}
	}
	return errors.Join(errs...)
}

// Summary describes how much the clients did.
func (c *Collections) Summary() string {
	var all tally
	least, rare := "", 1<<30
	for line, t := range c.tally.lines {
		all.succeeded, all.replied, all.failed = all.succeeded+t.succeeded, all.replied+t.replied, all.failed+t.failed
		if t.succeeded < rare {
			least, rare = line, t.succeeded
		}
	}
	return fmt.Sprintf("%d lines on all types succeeded, %d were answered with nil or an error, %d weren't answered; the rarest success, %d times, is %s\njobs: %s", all.succeeded, all.replied, all.failed, rare, least, c.jobs)
}

// replied reports whether Redis itself would answer this error because of the key's state. Such an
// error is no trouble.
func replied(err error) bool {
	for _, text := range []string{"redis: nil", "WRONGTYPE", "ERR no such key", "ERR index out of range", "ERR value is not", "ERR hash value is not", "ERR bit", "ERR One or more scores"} {
		if strings.HasPrefix(err.Error(), text) {
			return true
		}
	}
	return false
}

// drawn returns a random line of mixes and its arguments, with random numbers filled in.
func (s *session) drawn() (line string, args []any) {
	line = mixes[s.rng.IntN(len(mixes))]
	for i, word := range strings.Fields(line) {
		for strings.Contains(word, "%d") {
			word = strings.Replace(word, "%d", strconv.Itoa(s.rng.IntN(9)), 1)
		}
		if i > 0 && strings.Contains(word, "{c}") {
			word = s.client.prefix + "t:" + word
		}
		args = append(args, word)
	}
	return line, args
}
