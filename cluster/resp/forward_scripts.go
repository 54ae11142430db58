package resp

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// flagsScripting are the flags of a command in forward.proto that are its command.ScriptMode.
const flagsScripting = command.TraceCommands | command.TraceReads | command.Lend | command.Yield

// carried holds the libraries that a stream has carried, by digest. Both ends see the same lanes in the
// same order, so they hold the same, and later lanes need only the digest.
type carried struct {
	all   map[string]*command.SharedLibraries
	bytes int
}

// mostCarried bounds the bytes of carried, unless one dump is larger. It is a part of the protocol.
const mostCarried = 16 << 20

func (c *carried) add(l *forwardpb.Lane) {
	size := len(l.LibrariesDigest) + len(l.Libraries) + laneOverhead
	if c.all == nil || c.bytes+size > mostCarried {
		c.all, c.bytes = make(map[string]*command.SharedLibraries), 0
	}
	digest := string(l.LibrariesDigest)
	c.all[digest] = &command.SharedLibraries{Digest: digest, Dump: l.Libraries}
	c.bytes += size
}

// omit removes from a frame the libraries that the other node has.
func (c *carried) omit(frame *forwardpb.Request) {
	for _, l := range frame.Lanes {
		switch {
		case len(l.Libraries) == 0:
		case c.all[string(l.LibrariesDigest)] != nil:
			l.Libraries = nil
		default:
			c.add(l)
		}
	}
}

// restore puts back into a lane what omit has removed.
func (c *carried) restore(l *forwardpb.Lane) {
	if len(l.Libraries) > 0 {
		c.add(l)
	} else if known := c.all[string(l.LibrariesDigest)]; known != nil {
		l.Libraries = known.Dump
	}
}

// sharedOf returns the libraries of a lane, or nil.
func sharedOf(l *forwardpb.Lane) *command.SharedLibraries {
	if len(l.LibrariesDigest) == 0 {
		return nil
	}
	return &command.SharedLibraries{Digest: string(l.LibrariesDigest), Dump: l.Libraries}
}

func encodeTrace(index int, t *command.Trace) *forwardpb.Trace {
	w := &forwardpb.Trace{Command: uint32(index), Omitted: t.Omitted, Reads: t.Reads, MoreReads: t.MoreReads}
	for _, args := range t.Commands {
		w.Called = append(w.Called, &forwardpb.Called{Args: args})
	}
	for _, d := range t.Denied {
		w.Denied = append(w.Denied, &forwardpb.Denial{Reason: uint32(d.Reason), Object: []byte(d.Object)})
	}
	return w
}

func decodeTrace(w *forwardpb.Trace) *command.Trace {
	t := &command.Trace{Omitted: w.Omitted, Reads: w.Reads, MoreReads: w.MoreReads}
	for _, called := range w.Called {
		t.Commands = append(t.Commands, called.Args)
	}
	for _, d := range w.Denied {
		t.Denied = append(t.Denied, command.Denial{Reason: uint8(d.Reason), Object: string(d.Object)})
	}
	return t
}
