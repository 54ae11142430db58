package resp

import "github.com/zankv/zankv/cdc/base/checked"

// maybeBeginChecksums continues the connection in checked records, once, if a tool has asked for that
// (direct.HelloChecksums). The answer to its HELLO has been written, and the tool sends nothing before it has that.
func (c *conn) maybeBeginChecksums() {
	if !c.session.checksums.Load() || c.out.nc != c.nc {
		return
	}
	records := checked.New(c.nc, checked.NewReader(c.nc), c.srv.opt.Logger)
	c.in.backlog.from, c.out.nc = records, records
}
