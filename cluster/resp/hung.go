package resp

// A read of a disk that hangs can't be interrupted, and nobody else may write to the client whose command
// waits for it. So that connection is closed. The client learns what it learns from a crash, and can go to
// another node.

// hungRound is a round of a connection that was seen unfinished at every tick from since to last.
type hungRound struct {
	commands    uint64 // of the connection, before the round
	since, last int64
}

// waitsForDisk reports whether the connection's round has taken longer than a forwarded command may. It is
// called at each tick while the disk hangs.
func (c *conn) waitsForDisk(tick int64) bool {
	if c.in.idle.Load() != busy || c.blocked.Load() != nil || c.copying.Load() {
		return false
	}
	if commands := c.meter.commands.Load(); c.hung.last != tick-1 || c.hung.commands != commands {
		c.hung = hungRound{commands: commands, since: tick}
	}
	c.hung.last = tick
	return tick-c.hung.since > int64((c.srv.opt.ForwardTimeout+c.srv.opt.RetryFor)/tickEvery)
}
