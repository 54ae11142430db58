package resp

import (
	"strconv"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Error texts of SAVE and BGSAVE. The first is Redis's.
const (
	saveInProgress = "ERR Background save already in progress"
	savesNothing   = "ERR this node has no stores to save"
)

// saves is the state of SAVE and BGSAVE, which make the node's stores durable (Options.Save).
type saves struct {
	sync.Mutex
	running bool
	failed  bool      // the last one did
	count   int       // of those that succeeded
	last    time.Time // when the last of those began: the stores had everything up to then
}

// beginSave reserves the node's one save. The caller then has to call runSave.
func (s *Server) beginSave() (problem string) {
	s.saves.Lock()
	defer s.saves.Unlock()
	switch {
	case s.opt.Save == nil:
		return savesNothing
	case s.saves.running:
		return saveInProgress
	}
	s.saves.running = true
	return ""
}

func (s *Server) runSave() error {
	began := s.now()
	err := s.opt.Save(s.stop)
	s.saves.Lock()
	defer s.saves.Unlock()
	if s.saves.running, s.saves.failed = false, err != nil; err == nil {
		s.saves.count, s.saves.last = s.saves.count+1, began
	}
	return err
}

func save(c *conn, _ [][]byte) (problem string) {
	c.round.finish()
	if problem := c.srv.beginSave(); problem != "" {
		return problem
	}
	if err := c.srv.runSave(); err != nil {
		return "ERR " + err.Error()
	}
	c.replies.ok()
	return ""
}

func backgroundSave(c *conn, args [][]byte) (problem string) {
	if len(args) > 2 || len(args) == 2 && !isWord(args[1], "schedule") {
		return command.ErrSyntax
	}
	status := "Background saving scheduled"
	if !c.tx.answering {
		status = "Background saving started"
		c.round.finish()
	}
	if problem := c.srv.beginSave(); problem != "" {
		return problem
	}
	s := c.srv
	s.group.Go(func() { // the group counts this connection, so Close hasn't finished waiting
		if err := s.runSave(); err != nil {
			s.opt.Logger.Warn("BGSAVE failed", "error", err)
		}
	})
	r := c.replies.begin()
	r.Status(status)
	c.replies.end(r)
	return ""
}

func lastSave(who *session, r *command.Reply, _ [][]byte) {
	who.srv.saves.Lock()
	defer who.srv.saves.Unlock()
	r.Int(who.srv.saves.last.Unix())
}

func (s *Server) infoSaves() []InfoField {
	s.saves.Lock()
	defer s.saves.Unlock()
	status := "ok"
	if s.saves.failed {
		status = "err"
	}
	return []InfoField{
		{"rdb_bgsave_in_progress", flag(s.saves.running)},
		{"rdb_last_save_time", strconv.FormatInt(s.saves.last.Unix(), 10)},
		{"rdb_last_bgsave_status", status}, {"rdb_saves", strconv.Itoa(s.saves.count)},
	}
}
