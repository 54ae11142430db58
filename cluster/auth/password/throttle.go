package password

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// Each wrong password adds cost to the debt of its address, and time pays the debt off. An address
	// waits while it owes more than credit.
	cost   = 100 * time.Millisecond
	credit = 9 * cost
	// An address counts as a debtor until probation after it has paid.
	probation = time.Minute
	// patience is the longest wait of a password from an address in debt. Then it is refused unchecked.
	patience = 3 * time.Second
	// maxRest bounds the debtors' rest after a check. A busy machine can stall a check for seconds, and a rest
	// beyond patience would refuse the next password, right or not.
	maxRest = patience / 3
	// maxQueue is how many passwords of an address in debt may wait. Further ones are refused at once, so
	// that a guesser's closed connections don't pile up.
	maxQueue = 64
	// maxSources bounds the addresses whose debts are remembered.
	maxSources = 4096
	// An address is logged once in logPause, and at most maxLines addresses are in that time.
	logPause = time.Minute
	maxLines = 20
)

// Throttle logs wrong passwords and slows their senders down. A process has one for all its ports.
//
// The pause comes before a check, and the checks of one address take turns. A pause after a wrong
// password wouldn't do: a guesser could take a late reply as a no, and go on over another connection.
type Throttle struct {
	// OnWrong is told of each wrong password. It may be nil. Set it before the first Try.
	OnWrong func(from, account string)

	log func(msg string, args ...any)
	// debtors is the turn that all debtors share. So at most one of them competes with other
	// clients for the slow hash.
	debtors chan struct{}
	mu      struct {
		sync.Mutex
		sources  map[string]*source
		rested   time.Time           // when the debtors' next check may begin
		logged   map[string]struct{} // the addresses that were logged since logStart
		logStart time.Time
		unlogged int // wrong passwords since the last line
	}
}

// source is a debtor, or an address that has checks under way. The Throttle's lock guards its fields.
type source struct {
	turn   chan struct{}
	checks int
	paid   time.Time // when the debt ends
}

// NewThrottle returns a throttle that reports wrong passwords to log.
func NewThrottle(log func(msg string, args ...any)) *Throttle {
	t := &Throttle{log: log, debtors: make(chan struct{}, 1)}
	t.mu.sources, t.mu.logged = map[string]*source{}, map[string]struct{}{}
	return t
}

// Try calls right, which checks a password or token, and returns its result. from is the sender's
// address, with or without a port. account says in the log whose password it should be, as in "namespace
// billing". Don't call Try for a client that gave no password.
//
// If the address has sent wrong passwords, Try waits first. It returns false without a check if the wait
// is too long or ctx ends. A nil Throttle only calls right.
func (t *Throttle) Try(ctx context.Context, from, account string, right func() bool) bool {
	if t == nil {
		return right()
	}
	if host, _, err := net.SplitHostPort(from); err == nil {
		from = host
	}
	deadline := time.Now().Add(patience)
	s := t.enter(from)
	if s == nil {
		return false
	}
	defer t.leave(from, s)
	if !take(ctx, s.turn) {
		return false
	}
	defer func() { <-s.turn }()
	var ok, checked bool
	if debt := t.debt(s); debt > -probation {
		ok, checked = t.checkDebtor(ctx, deadline, debt, right)
	} else {
		ok, checked = right(), true
	}
	if checked && !ok {
		t.charge(s)
		t.report(from, account)
	}
	return ok
}

// checkDebtor calls right after the pause that a debt demands, unless the deadline comes first. Debtors
// rest three times as long as their checks take, so together they get a quarter of a core.
func (t *Throttle) checkDebtor(ctx context.Context, deadline time.Time, debt time.Duration,
	right func() bool) (ok, checked bool) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if !pause(ctx, debt-credit) || !take(ctx, t.debtors) {
		return false, false
	}
	defer func() { <-t.debtors }()
	t.mu.Lock()
	rest := time.Until(t.mu.rested)
	t.mu.Unlock()
	if !pause(ctx, rest) {
		return false, false
	}
	start := time.Now()
	ok = right()
	t.mu.Lock()
	t.mu.rested = time.Now().Add(min(3*time.Since(start), maxRest))
	t.mu.Unlock()
	return ok, true
}

func pause(ctx context.Context, d time.Duration) bool { return d <= 0 || wait.For(ctx, d) == nil }

func take(ctx context.Context, turn chan<- struct{}) bool {
	select {
	case turn <- struct{}{}: // a free turn counts even if ctx has ended
		return true
	default:
	}
	select {
	case turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// enter registers a check. It returns nil if the address has too long a queue.
func (t *Throttle) enter(from string) *source {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.mu.sources[from]
	if s == nil {
		t.makeRoomLocked()
		s = &source{turn: make(chan struct{}, 1)}
		t.mu.sources[from] = s
	}
	if s.checks >= maxQueue && time.Until(s.paid) > credit {
		t.mu.unlogged++
		return nil
	}
	s.checks++
	return s
}

// makeRoomLocked forgets arbitrary idle addresses while the table is full.
func (t *Throttle) makeRoomLocked() {
	for from, s := range t.mu.sources {
		if len(t.mu.sources) < maxSources {
			return
		}
		if s.checks == 0 {
			delete(t.mu.sources, from)
		}
	}
}

func (t *Throttle) leave(from string, s *source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.checks--; s.checks == 0 && time.Until(s.paid) <= -probation {
		delete(t.mu.sources, from)
	}
}

// debt is negative during the probation.
func (t *Throttle) debt(s *source) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(time.Until(s.paid), -probation)
}

func (t *Throttle) charge(s *source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.paid = time.Now().Add(max(time.Until(s.paid), 0) + cost)
}

// report logs a wrong password, or counts it for the next line.
func (t *Throttle) report(from, account string) {
	if t.OnWrong != nil {
		t.OnWrong(from, account)
	}
	t.mu.Lock()
	if time.Since(t.mu.logStart) >= logPause {
		t.mu.logStart = time.Now()
		clear(t.mu.logged)
	}
	if _, said := t.mu.logged[from]; said || len(t.mu.logged) == maxLines {
		t.mu.unlogged++
		t.mu.Unlock()
		return
	}
	unlogged := t.mu.unlogged
	t.mu.logged[from], t.mu.unlogged = struct{}{}, 0
	t.mu.Unlock()
	const maxAccount = 300 // clients choose names
	t.log("wrong password; further ones from this address within a minute are only counted",
		"from", from, "for", account[:min(len(account), maxAccount)], "unlogged", unlogged)
}
