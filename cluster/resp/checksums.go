package resp

import (
	"bufio"

	"github.com/zankv/zankv/cdc/base/checked"
)

// checkedBuffer holds the records of a connection with checksums. One read must be able to fill the query buffer, or
// fewer writes of a restore share a commit, and it takes a third more CPU time.
const checkedBuffer = 2 * keptBuffer

// maybeBeginChecksums continues the connection in checked records, once, if a tool has asked for that
// (direct.HelloChecksums). The answer to its HELLO has been written, and the tool sends nothing before it has that.
func (c *conn) maybeBeginChecksums() {
	if !c.session.checksums.Load() || c.out.nc != c.nc {
		return
	}
	records := checked.New(c.nc, bufio.NewReaderSize(c.nc, checkedBuffer), c.srv.opt.Logger)
	c.in.backlog.from, c.out.nc = records, records
}
