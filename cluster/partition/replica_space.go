package partition

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
)

const othersFullText = "MISCONF the disks of most replicas of this partition are full: it takes no writes until there is space, see GET /health of its nodes"

// lacksSpace reports whether a request with these flags is refused because the disks are full.
// Commands that only remove content are taken as long as possible. Scripts that may write anything
// aren't.
func (w *wiring) lacksSpace(flags command.Flags) bool {
	if flags&command.Write == 0 {
		return false
	}
	space := w.group.Space()
	return space == multiraft.SpaceNone || space == multiraft.SpaceLow && flags&(command.DenyOOM|command.MayWrite) != 0
}

// refuseForSpace answers a write that there is no space for. The refusal is answered like a read,
// so that only the leader gives it.
func (ld *leader) refuseForSpace(l *lane, req *command.Request) {
	req.Reply.Buf = req.Reply.Buf[:0]
	req.Reply.Error(ld.spaceText())
	ld.answerRead(l, req)
}

func (w *wiring) spaceText() string {
	if text := w.opts.DiskFull(); text != "" {
		return text
	}
	return othersFullText
}
