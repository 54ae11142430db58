package robustness

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// jobs is a queue workload: some clients push items to lists, others wait for them. Each item is a
// unique number, so a lost item and one that was taken twice are noticed.
type jobs struct {
	sync.Mutex
	pushed, maybe map[int]bool // by the outcome of the push
	taken         map[int]int  // how often clients received an item
	moved         map[int]bool // items that a client saw move to a list of done items
	unknown       int          // how many items may have gone to clients that didn't get the answer
	lost          int          // how many items nobody got; check counts them
	waits, served int
}

func newJobs() *jobs {
	return &jobs{pushed: map[int]bool{}, maybe: map[int]bool{}, taken: map[int]int{}, moved: map[int]bool{}}
}

const (
	jobTags = 3
	// jobWait is how long a client waits for an item. Some waits last as long as a leader's
	// absence, some time out.
	jobWait = 400 * time.Millisecond
	// jobsAtOnce is the number of items that one command takes at most.
	jobsAtOnce = 2
)

func jobKey(n int) string  { return fmt.Sprintf("jobs:{%d}:%d", n%jobTags, n/jobTags) }
func doneKey(n int) string { return fmt.Sprintf("jobs:{%d}:done", n%jobTags) }

// offer pushes an item at either end of a list, alone or in a transaction with another command.
func (j *jobs) offer(s *session, item int) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	key := s.client.prefix + jobKey(s.rng.IntN(2*jobTags))
	var err error
	switch s.rng.IntN(3) {
	case 0:
		err = s.client.redis.RPush(ctx, key, item).Err()
	case 1:
		err = s.client.redis.LPush(ctx, key, item).Err()
	default:
		_, err = s.client.redis.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.RPush(ctx, key, item)
			p.LLen(ctx, key)
			return nil
		})
	}
	_, refused := classifyOrNil(err)
	j.Lock()
	if err == nil {
		j.pushed[item] = true
	} else if refused == nil {
		j.maybe[item] = true
	}
	j.Unlock()
	s.answered(err)
}

// classifyOrNil is classify for an error that may be nil.
func classifyOrNil(err error) (Output, error) {
	if err == nil {
		return Output{}, nil
	}
	return classify(err)
}

// answered counts a command that was answered. After one that wasn't, the client moves to the next
// node.
func (s *session) answered(err error) {
	if err != nil {
		s.moveOn(err)
		return
	}
	s.count()
}

// take waits for items of a tag's two lists, with one of the blocking commands.
func (j *jobs) take(s *session) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	n := s.rng.IntN(jobTags)
	a, b, done := s.client.prefix+jobKey(n), s.client.prefix+jobKey(n+jobTags), s.client.prefix+doneKey(n)
	var items []string
	var err error
	atRisk, moves := 1, false
	switch s.rng.IntN(4) {
	case 0:
		items, err = ofPair(s.client.redis.BLPop(ctx, jobWait, a, b).Result())
	case 1:
		items, err = ofPair(s.client.redis.BRPop(ctx, jobWait, b, a).Result())
	case 2:
		atRisk = jobsAtOnce
		_, items, err = s.client.redis.BLMPop(ctx, jobWait, "left", jobsAtOnce, a, b).Result()
	default:
		atRisk, moves = 0, true
		var item string
		item, err = s.client.redis.BLMove(ctx, a, done, "left", "right", jobWait).Result()
		items = []string{item}
	}
	j.note(items, err, atRisk, moves)
	if err != nil && err.Error() == redis.Nil.Error() {
		err = nil
	}
	s.answered(err)
}

// ofPair returns the item in BLPOP's answer.
func ofPair(answer []string, err error) ([]string, error) {
	if err != nil || len(answer) != 2 {
		return nil, err
	}
	return answer[1:], nil
}

// note records the result of a wait.
func (j *jobs) note(items []string, err error, atRisk int, moves bool) {
	j.Lock()
	defer j.Unlock()
	j.waits++
	if err != nil {
		if out, refused := classify(err); refused == nil && out.Unknown && err.Error() != redis.Nil.Error() {
			j.unknown += atRisk
		}
		return
	}
	j.served++
	for _, item := range items {
		n, err := strconv.Atoi(item)
		if err != nil {
			n = -1 // nobody pushed it
		}
		if moves {
			j.moved[n] = true
		} else {
			j.taken[n]++
		}
	}
}

// check compares what clients know with the items left in the lists. No item may be there twice, or
// without a push. An item may be lost only if it was on its way to a client that lost its
// connection.
func (j *jobs) check(content map[string]Entry) error {
	done, left := map[int]int{}, map[int]int{}
	for key, entry := range content {
		if !strings.HasPrefix(key, "jobs:") {
			continue
		}
		in := left
		if strings.HasSuffix(key, ":done") {
			in = done
		}
		for _, item := range strings.Fields(entry.Value) {
			n, err := strconv.Atoi(strings.Trim(item, `"`))
			if err != nil {
				return fmt.Errorf("robustness: list %s: item %s", key, item)
			}
			in[n]++
		}
	}
	for _, where := range []map[int]int{j.taken, done, left} {
		for n := range where {
			if all := j.taken[n] + done[n] + left[n]; all != 1 {
				return fmt.Errorf("robustness: item %d was taken %d times by clients, is %d times among the done and %d times left", n, j.taken[n], done[n], left[n])
			}
			if !j.pushed[n] && !j.maybe[n] {
				return fmt.Errorf("robustness: item %d was refused or never pushed, and was taken or is there", n)
			}
		}
	}
	for n := range j.moved {
		if done[n] != 1 {
			return fmt.Errorf("robustness: item %d was moved to the done, and isn't there", n)
		}
	}
	for n := range j.pushed {
		if j.taken[n]+done[n]+left[n] == 0 {
			j.lost++
		}
	}
	if j.lost > j.unknown {
		return fmt.Errorf("robustness: %d items are lost, and %d at most were on their way to clients that lost their connection", j.lost, j.unknown)
	}
	return nil
}

func (j *jobs) String() string {
	return fmt.Sprintf("%d items pushed, %d perhaps, %d taken, %d moved in %d waits, of which %d were served; %d items went to nobody, %d may have", len(j.pushed), len(j.maybe), len(j.taken), len(j.moved), j.waits, j.served, j.lost, j.unknown)
}
