package slowness

import "time"

// Numbers of rounds.
const (
	// slowAfter is by how many the rounds with a lag must outnumber those without.
	slowAfter = 5
	// A slow node may lead again firstHold after its last lag. Each relapse doubles that, up to lastHold, until there
	// was none for forgiveAfter.
	firstHold, lastHold, forgiveAfter = 10, 160, 600
	// If a leader's lag ends within relievedIn after it has given way, its load was the cause. Then it stays slow for
	// loadHold. It says GaveWay for long enough that its successor can lag for slowAfter.
	relievedIn, loadHold, gaveWayFor = 7, 600, 20
	// inheritedFor is how long a lag that came with the leaderships must be over until it is forgotten.
	inheritedFor = 600
	// resumesIn is how soon after a hold the leaderships are back, and with them a lag that their load causes.
	resumesIn = 20
)

// Judge decides about one node, round by round. The zero value is ready to use.
type Judge struct {
	// returns says that a node which was relieved of its load must lead again, instead of staying out for loadHold.
	returns bool

	now, score int
	steady     bool // score has reached slowAfter, and hasn't fallen to 0 since
	lagged     int  // the last round with a lag
	slow, led  bool
	began      int // the round in which it last became slow, and led says whether it led then
	hold       int
	inherited  time.Duration // the Lag.Commit that came with the leaderships, or 0
	gaveWayAt  time.Duration // the Lag.Commit with which it last became slow
	resumesBy  int           // the round in which a node that returns must lag, or else its load wasn't the cause
}

// Next returns the verdict after a round. lag is the node's result of Compare, and others doesn't have the node.
func (j *Judge) Next(lag Lag, leads bool, others Cluster) Verdict {
	j.now++
	lags, quiet := lag.Commit > 0, j.now-j.lagged
	if quiet > inheritedFor || j.now == j.resumesBy && j.score == 0 {
		j.inherited = 0
	}
	if quiet > forgiveAfter {
		j.hold = 0
	}
	if lags {
		j.score, j.lagged = min(j.score+1, slowAfter), j.now
	} else {
		j.score = max(j.score-1, 0)
	}
	j.steady = j.score == slowAfter || j.steady && j.score > 0
	switch {
	case j.slow:
		j.slow = lags || quiet < j.holdFor() && !needed(others)
		if !j.slow && j.returns && j.relievedOfLoad() {
			j.inherited, j.resumesBy = j.gaveWayAt, j.now+resumesIn
		}
	case j.score < slowAfter:
	case leads && j.inherited == 0 && relieved(others):
		j.inherited = lag.Commit
	case !leads || muchLonger(lag.Commit, j.inherited):
		j.slow, j.led, j.began, j.gaveWayAt = true, leads, j.now, lag.Commit
		j.hold = min(max(2*j.hold, firstHold), lastHold)
	}
	return Verdict{Slow: j.slow, Lags: lags, GaveWay: j.slow && j.led && j.now-j.began < gaveWayFor}
}

// Lagging reports whether the node has a lag that an operator should know of. That includes an inherited one, because
// a fault that begins just after a takeover looks the same. A slow node without a lag is only kept from leading.
func (j *Judge) Lagging() bool { return j.steady || j.slow && j.score > 0 }

// relievedOfLoad reports whether the node's lag ended when it gave way.
func (j *Judge) relievedOfLoad() bool { return j.led && j.lagged-j.began <= relievedIn }

func (j *Judge) holdFor() int {
	if j.relievedOfLoad() && !j.returns {
		return loadHold
	}
	return j.hold
}

// relieved reports whether another node has just given way, and has stopped lagging since.
func relieved(others Cluster) bool {
	for _, f := range others {
		if f.GaveWay && !f.Lags {
			return true
		}
	}
	return false
}

// needed reports whether the slow nodes would be no minority with this one, which doesn't lag.
func needed(others Cluster) bool {
	slow := 1
	for _, f := range others {
		if f.Slow {
			slow++
		}
	}
	return slow > 1 && 2*slow >= len(others)+1
}
