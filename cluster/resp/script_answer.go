package resp

import (
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

var pubsubFamily = command.Lookup([]byte("pubsub"))

// AnswerScript appends the reply to INFO, PUBSUB or LASTSAVE for a script that runs on this node. The
// partition's goroutine calls it, so it waits for no partition and no other node.
func (s *Server) AnswerScript(namespace string, mode command.ScriptMode, spec *command.Spec, args [][]byte,
	r *command.Reply) {
	who := &session{srv: s, kind: NamespacePort}
	if mode&command.OnClusterPort != 0 {
		who.kind = ClusterPort
	}
	home, number, _ := s.notifies(namespace)
	who.bind(home, number, true)
	switch spec.Name {
	case "info":
		r.Verbatim(scriptInfo(who, args[1:]))
	case "pubsub|help":
		help(pubsubFamily, r)
	default:
		sessionAnswers[spec.Name](who, r, args)
	}
}

// scriptInfo returns the text of INFO. The sections that ask partitions come from Options.Glance.
func scriptInfo(who *session, args [][]byte) string {
	var sections []string
	for _, section := range wantedSections(args) {
		var fields []InfoField
		switch section {
		case "replication", "raft", "cdc", "keyspace":
			if glance := who.srv.opt.Glance; glance != nil {
				fields = glance(who.home, section)
			}
		default:
			fields = infoFields(who, section)
		}
		var text strings.Builder
		text.WriteString("# " + title(section) + "\r\n")
		for _, f := range fields {
			text.WriteString(f.Name + ":" + f.Value + "\r\n")
		}
		sections = append(sections, text.String())
	}
	return strings.Join(sections, "\r\n")
}
