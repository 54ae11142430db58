package command

// Ticket names a lane of requests that another node has forwarded. The leader logs the lane's replies under that
// name, as receipts. If the answer is lost, the other node recalls the lane, and so learns what took effect.
type Ticket struct {
	// Sender is a random number of the other node's process. Number grows with each of its lanes.
	Sender, Number uint64
	// Term is the only term in which the lane may run. History is the one in which that counts, or 0 if the sender
	// doesn't know it. After is an index that was committed before the lane was sent.
	Term, History, After uint64
	// Requests are all of the lane's requests, also those that were answered before the others were submitted.
	Requests []*Request
}

// Recall ends lanes of one sender and term, and asks what became of them. Its fields are those of their tickets.
type Recall struct {
	Sender, Term, History uint64
	Lanes                 []RecalledLane
}

// RecalledLane is a lane of a Recall.
type RecalledLane struct{ Number, After uint64 }

// Verdict says what became of a recalled lane.
type Verdict struct {
	Kind VerdictKind
	// Replies are those of the lane's first requests, if Kind is Decided. The other requests can be sent again: they
	// took no effect and never will, or have only put off expiries. An empty reply was too large for the log; its
	// request took effect.
	Replies [][]byte
	// Published has the messages of their scripts, by the index of the request.
	Published map[int][]Publication
}

// VerdictKind says whether the log decides a lane, or why it doesn't. The numbers are sent between nodes.
type VerdictKind uint8

const (
	// Decided means that Verdict.Replies is valid.
	Decided VerdictKind = 1
	// AskAgain means that the replies of other lanes have filled the answer.
	AskAgain VerdictKind = 2
	// LogTooShort means that the log doesn't reach back to the lane, or is of another history.
	LogTooShort VerdictKind = 3
	// Superseded means that the lane took effect, but another cluster has become the primary and may lack it.
	Superseded VerdictKind = 4
)
