package resp

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	pauses "github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/index"
)

// A query asks the leaders of all partitions for their first hits, and merges them. At first their answers
// may take smallAnswers together. A query that needs more waits for a turn, and runs again. Each
// turn takes largeAnswers of Options.SearchBytes.
const (
	smallAnswers = 4 << 20
	largeAnswers = 64 << 20
	// buildPatience is how long a query waits for an index that isn't ready.
	buildPatience = time.Second
	// pageAttempts bounds the runs of a large query whose hits change before their bodies are read.
	pageAttempts = 3
	// deletedAtOnce is the number of keys in each DEL of FT.DROPINDEX with DD.
	deletedAtOnce = 1000
)

var (
	errPageSize = fmt.Errorf("ERR the results up to the page's end take more than %d MiB: "+
		"ask for fewer with LIMIT, or for less of each", largeAnswers>>20)
	errPageChanged  = errors.New("TRYAGAIN keys of the page kept changing while it was read: ask for a smaller one")
	errIndexChanged = errors.New("TRYAGAIN the index kept changing while the query ran")
	errSearchBusy   = errors.New("BUSY too many queries with large results run on this node; try again later")
	errTooMany      = fmt.Errorf("ERR more than %d keys match: add LIMIT", index.MaxResults)
)

// search is one FT.SEARCH or HIDX.FROM.
type search struct {
	*index.Request
	srv  *Server
	ns   *Namespace
	line [][]byte
	like command.Reply // for askLeaders; the client's account pays for small answers
	user *acl.User     // needs the rights need to each key that is found
	need acl.Rights
}

func (s *Server) search(ns *Namespace, user *acl.User, r *command.Reply, line [][]byte) error {
	req, err := index.Parse(line)
	if err != nil {
		return err
	}
	if !ns.mayHaveIndexes() {
		return req.Unknown()
	}
	q := &search{Request: req, srv: s, ns: ns, line: line, user: user, need: acl.Read}
	q.like = command.Reply{RESP3: r.RESP3, Account: r.Account}
	page, total, err := q.run(smallAnswers)
	if errors.Is(err, errPageSize) || err == nil && slices.ContainsFunc(page, lacksBody) {
		r.Account.Clear() // the turn pays for the answers
		if q.like.Account = nil; !q.takeTurn() {
			return errSearchBusy
		}
		defer func() { <-s.largeSearches }()
		page, total, err = q.runLarge()
	}
	if err == nil {
		command.ReplyHits(r, req, page, total)
	}
	return err
}

// SearchBytes returns the memory that large index queries have reserved.
func (s *Server) SearchBytes() int64 { return int64(len(s.largeSearches)) * largeAnswers }

func lacksBody(h index.Hit) bool { return len(h.Body) == 0 }

func (q *search) takeTurn() bool {
	late := time.NewTimer(q.Timeout)
	defer late.Stop()
	select {
	case q.srv.largeSearches <- struct{}{}:
		return true
	case <-late.C:
	case <-q.srv.stop:
	}
	return false
}

func (q *search) runLarge() (page []index.Hit, total int64, err error) {
	for range pageAttempts {
		if page, total, err = q.run(largeAnswers); err == nil {
			err = q.addBodies(page)
		}
		if !errors.Is(err, errPageChanged) {
			break
		}
	}
	return page, total, err
}

// run returns the page. The hits may lack bodies if the partitions' answers need more than size together.
func (q *search) run(size int) (page []index.Hit, total int64, err error) {
	share := index.Share{Bytes: size / q.ns.Partitions}
	if q.ns.Partitions == 1 {
		share.Skip = q.Offset
	}
	deadline := q.srv.now().Add(buildPatience)
	for overdue := 0; overdue < 2; { // a wait that ends late may still find the index ready
		answers, err := q.ask(0, q.ns.Partitions, share)
		if err == nil && size == largeAnswers && q.ns.Partitions > 1 {
			err = q.askCrowded(answers)
		}
		if err != nil {
			return nil, 0, err
		}
		unready := unreadyIndexes(answers)
		if len(unready) == 0 {
			return q.merge(answers)
		}
		if err := q.await(unready, deadline); err != nil {
			return nil, 0, err
		}
		if q.srv.stopping.Load() || q.srv.now().After(deadline) {
			overdue++
		}
	}
	return nil, 0, errIndexChanged
}

// askCrowded asks each partition again whose hits exceed an equal share of largeAnswers, because keys with
// one hash tag lie in one partition. It gets the room that the others have left, and sends no bodies.
func (q *search) askCrowded(answers []index.Answer) error {
	room := largeAnswers
	for i := range answers {
		room -= sizeOfHits(answers[i].Hits)
	}
	for i := range answers {
		if answers[i].Outcome != index.TooLarge {
			continue
		}
		again, err := q.ask(i, i+1, index.Share{Bytes: max(room, 0), Skip: q.Offset + q.Limit})
		if err != nil || again[0].Outcome == index.TooLarge {
			return err
		}
		answers[i], room = again[0], room-sizeOfHits(again[0].Hits)
	}
	return nil
}

func sizeOfHits(hits []index.Hit) (n int) {
	for i := range hits {
		n += hits[i].Size()
	}
	return n
}

func (q *search) ask(first, end int, share index.Share) ([]index.Answer, error) {
	replies, err := q.srv.askLeaders(q.ns, first, end, command.SearchStep(share, q.line), q.like)
	answers := make([]index.Answer, len(replies))
	for i := 0; i < len(replies) && err == nil; i++ {
		answers[i], err = index.DecodeAnswer(bulkOf(replies[i]))
		if slices.ContainsFunc(answers[i].Hits, q.forbids) { // the index was replaced after permitIndex
			err = errIndexChanged
		}
	}
	return answers, err
}

func (q *search) forbids(h index.Hit) bool { return !q.user.MayAccess(h.Key, q.need) }

// unreadyIndexes returns the indexes that the partitions have used, unless all have the same and have
// built it.
func unreadyIndexes(answers []index.Answer) (names []string) {
	ready := true
	for i := range answers {
		a := &answers[i]
		ready = ready && a.Outcome != index.Unbuilt && a.ID == answers[0].ID
		if a.Outcome != index.Absent && !slices.Contains(names, a.Name) {
			names = append(names, a.Name)
		}
	}
	if ready {
		return nil
	}
	return names
}

// await returns nil when each of the indexes is ready or gone.
func (q *search) await(names []string, deadline time.Time) error {
	backoff := pauses.Backoff{First: time.Millisecond, Longest: 100 * time.Millisecond}
	for _, name := range names {
		for {
			// The progress is costly to estimate, and only the error has it.
			late, rows := !q.srv.pause(backoff.Next()) || q.srv.now().After(deadline), int64(index.StateOnly)
			if late {
				rows = index.SizesOnly
			}
			x, err := q.srv.settleIndex(q.ns, name, rows)
			if err != nil && !errors.Is(err, index.ErrUnknown) {
				return err
			}
			if err != nil || x.State == index.Ready {
				break
			}
			if x.State == index.Deleted {
				return q.Unknown()
			}
			if late {
				return fmt.Errorf("ERR index %.64q isn't ready: state %s, %d%% done, built in %d of %d partitions; "+
					"try again later", name, x.State, int(100*x.Progress), x.Built, q.ns.Partitions)
			}
		}
	}
	return nil
}

// failure returns the error for an answer that has no hits for a reason, or nil.
func (q *search) failure(a *index.Answer) error {
	switch a.Outcome {
	case index.Complete:
		return nil
	case index.TooSlow:
		return fmt.Errorf("ERR the query is too expensive: a partition didn't finish in %d ms; "+
			"add a condition that few keys meet, or raise TIMEOUT up to %d", q.Timeout.Milliseconds(), index.MaxTimeout.Milliseconds())
	case index.TooLarge:
		return errPageSize
	}
	return q.Unknown()
}

func (q *search) merge(answers []index.Answer) (page []index.Hit, total int64, err error) {
	for i := range answers {
		if failed := q.failure(&answers[i]); failed != nil && (err == nil || errors.Is(err, errPageSize)) {
			err = failed
		}
	}
	if err != nil {
		return nil, 0, err
	}
	if page, total = q.Merge(answers); q.Unlimited && len(page) > index.MaxResults {
		return nil, 0, errTooMany
	}
	return page, total, nil
}

// addBodies reads the bodies that a page lacks, from one partition after the other. The query runs again
// for those keys, so a body never belongs to a key that has ceased to match.
func (q *search) addBodies(page []index.Hit) error {
	room, lacking := largeAnswers, map[int][]*index.Hit{}
	for i := range page {
		if h := &page[i]; lacksBody(*h) {
			lacking[h.Partition] = append(lacking[h.Partition], h)
		}
		room -= len(page[i].Body)
	}
	for partition, hits := range lacking {
		share := index.Share{Bytes: max(room, 0)}
		for _, h := range hits {
			share.Keys = append(share.Keys, h.Key)
		}
		answers, err := q.ask(partition, partition+1, share)
		if err != nil {
			return err
		}
		if answers[0].Outcome == index.TooSlow || answers[0].Outcome == index.TooLarge {
			return q.failure(&answers[0])
		}
		found := answers[0].Hits
		if !slices.EqualFunc(hits, found, func(h *index.Hit, f index.Hit) bool { return q.Compare(h, &f) == 0 }) {
			return errPageChanged
		}
		for i, h := range hits {
			if h.Body, room = found[i].Body, room-len(found[i].Body); lacksBody(*h) {
				return errPageSize
			}
		}
	}
	return nil
}

var del = command.Lookup([]byte("del"))

// deleteIndexed removes the keys that an index covers.
func (s *Server) deleteIndexed(ns *Namespace, user *acl.User, name string) error {
	if _, err := s.settleIndex(ns, name, index.StateOnly); err != nil {
		return err
	}
	line := append([][]byte{[]byte("ft.search"), []byte(name)}, bytes.Fields(fmt.Append(nil, "* nocontent limit 0 ", deletedAtOnce))...)
	req, err := index.Parse(line)
	q := &search{Request: req, srv: s, ns: ns, line: line, user: user, need: acl.Read | acl.Write}
	for partition := 0; partition < ns.Partitions && err == nil; partition++ {
		err = q.deleteHits(partition)
	}
	return err
}

func (q *search) deleteHits(partition int) error {
	share := index.Share{Bytes: 2 * largeAnswers, Skip: deletedAtOnce, Walk: true}
	for !q.srv.stopping.Load() {
		answers, err := q.ask(partition, partition+1, share)
		if err == nil {
			err = q.failure(&answers[0])
		}
		if err != nil || len(answers[0].Hits) == 0 {
			return err
		}
		args := [][]byte{[]byte(del.Name)}
		for _, h := range answers[0].Hits {
			args = append(args, h.Key)
		}
		if _, err := q.srv.askLeaders(q.ns, partition, partition+1, command.Queued{Spec: del, Args: args}, command.Reply{}); err != nil {
			return err
		}
		share.From = append(args[len(args)-1], 0)
	}
	return errors.New(rangeStopped)
}
