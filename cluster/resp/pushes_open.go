package resp

import "sync"

// Pushes cost a goroutine, so a connection gets them only when it needs them. Usually its own command opens
// them. But CLIENT TRACKING REDIRECT opens those of another connection, which may be waiting for its client or
// writing a reply at that moment. That connection adopts them at the next beginning or end of a round.

// opening tells the goroutine that opens a connection's pushes who has the turn to write.
type opening struct {
	sync.Mutex      // also guards stores to conn.reach
	resting    bool // the connection's goroutine is between rest and resume; unused once it has adopted pushes
}

// offerPushes starts the connection's pushes, unless it has some or is closed. Any goroutine may call it.
func (c *conn) offerPushes() {
	o := &c.tracking.opening
	o.Lock()
	defer o.Unlock()
	if c.reach.Load() != nil || c.gone.Load() {
		return
	}
	p := &pushes{c: c, turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), inRound: !o.resting}
	p.stop, p.done = make(chan struct{}), make(chan struct{})
	if p.inRound {
		p.turn <- struct{}{}
	}
	c.reach.Store(p)
	go p.run()
}

// adoptPushes returns the connection's pushes, or nil if nobody has opened them. resting says whether
// pushes that are opened after the call may write at once.
func (c *conn) adoptPushes(resting bool) *pushes {
	if c.pushes == nil {
		o := &c.tracking.opening
		o.Lock()
		defer o.Unlock()
		o.resting = resting
		if p := c.reach.Load(); p != nil {
			c.pushes, c.round.putPushes = p, c.putPushes
		}
	}
	return c.pushes
}

// openPushes starts the pushes for a command of the connection itself.
func (c *conn) openPushes() {
	c.offerPushes()
	c.resume()
}
