package resp

import "time"

// This file ends the connections of a closing server, so that their clients lose no reply and can
// send unanswered commands again elsewhere: none of those was run.

// mayFinish reports whether the client of a closing server is in the middle of sending commands.
// They are still run if the rest arrives in time.
func (c *conn) mayFinish() bool {
	now := c.srv.now()
	sending := len(c.in.buf) > 0 || c.in.filled || c.in.backlog.size.Load() > 0
	if !sending || c.in.ended || !c.until.IsZero() && !now.Before(c.until) {
		return false
	}
	if c.until.IsZero() {
		c.until = now.Add(lastCommand)
	}
	// Close holds the lock until it has set every connection's deadlines. So it can't replace this one.
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	c.nc.SetReadDeadline(c.until)
	return true
}

// closeGracefully tells the client that nothing more comes, and drops what the client has sent meanwhile. If the
// connection were closed at once, the system would answer such bytes with a reset, and the client
// could lose replies that it hasn't read.
func (c *conn) closeGracefully() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(lastWord))
	for dropped := c.in.buf[:cap(c.in.buf)]; ; {
		if _, err := c.nc.Read(dropped); err != nil {
			return
		}
	}
}
