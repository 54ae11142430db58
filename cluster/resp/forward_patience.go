package resp

import "time"

const (
	// argumentsPerTimeout is how many arguments a busy leader surely evaluates within ForwardTimeout.
	argumentsPerTimeout = 100_000
	// pagedTimeouts is how many more ForwardTimeouts a command gets that may remove millions of rows.
	pagedTimeouts = 60
)

// patience returns how long a forwarded lane waits for its answer, given Options.ForwardTimeout. It
// grows with the leader's work. If the leader dies or is replaced, the wait ends early anyway.
func (l *lane) patience(timeout time.Duration) time.Duration {
	timeouts, arguments := 1, 0
	for _, k := range l.calls {
		arguments += len(k.Args)
		for i := range k.Queue {
			arguments += len(k.Queue[i].Args)
		}
		switch k.Spec.Name {
		case "xtrim", "xgroup|destroy", "xgroup|delconsumer":
			timeouts = 1 + pagedTimeouts
		}
	}
	return time.Duration(timeouts+arguments/argumentsPerTimeout) * timeout
}

// patienceAsFormer returns how long a write waits for the node after another has begun to lead. A slow node hands its
// partitions over because its answers take longer than formerLeader.
func (p *nodeStream) patienceAsFormer() time.Duration {
	if o := &p.f.srv.opt; o.SlowNode != nil && o.SlowNode(p.node.ID) {
		return o.ForwardTimeout
	}
	return formerLeader
}
