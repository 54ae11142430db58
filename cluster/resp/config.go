package resp

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command"
)

// parameters returns the parameters of CONFIG GET with the values in force. Where the meaning is
// the same as in Redis, so is the name.
func (s *Server) parameters() map[string]string {
	number := func(n int) string { return strconv.Itoa(n) }
	p := map[string]string{
		"proto-max-bulk-len":         number(s.opt.MaxBulk),
		"client-query-buffer-limit":  number(s.opt.MaxQuery),
		"maxmemory-clients":          strconv.FormatInt(s.opt.MemoryBudget, 10),
		"client-output-buffer-limit": fmt.Sprintf("normal 0 0 %d slave 0 0 0 pubsub %d %d %d", s.opt.OutputTimeout/time.Second, mostPushed, manyPushed, patientFor/time.Second),
		"databases":                  "1",
		"maxmemory":                  strconv.FormatInt(s.opt.MemoryBound, 10),
		"maxmemory-policy":           "noeviction",
		"appendonly":                 "yes",
		"appendfsync":                "always",
		"save":                       "",
		"cluster-enabled":            "yes",
		"port":                       "0",
		notifyEvents:                 "",
	}
	if s.opt.OpenDatabase != nil {
		p["databases"] = number(database.Count)
	}
	s.mu.Lock()
	if port := s.mu.ports[SharedPort]; port != 0 {
		p["port"] = number(port)
	}
	s.mu.Unlock()
	s.settings.add(p)
	maps.Copy(p, limitParameters(&s.opt.Limits))
	return p
}

func configGet(who *session, r *command.Reply, args [][]byte) {
	params := who.srv.parameters()
	if who.home != nil {
		params[notifyEvents] = who.home.Notify.String()
	}
	if who.standalone() {
		params["cluster-enabled"] = "no"
	}
	names := slices.Sorted(maps.Keys(params))
	names = slices.DeleteFunc(names, func(name string) bool {
		return !slices.ContainsFunc(args[2:], func(pattern []byte) bool {
			return glob.Match(bytes.ToLower(pattern), []byte(name))
		})
	})
	r.Map(len(names))
	for _, name := range names {
		r.BulkString(name)
		r.BulkString(params[name])
	}
}
