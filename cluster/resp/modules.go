package resp

import (
	"fmt"

	"github.com/zankv/zankv/cluster/command"
)

// moduleList answers MODULE LIST. As in Redis, a built-in module has an empty path.
func moduleList(_ *session, r *command.Reply, _ [][]byte) {
	modules := command.Modules()
	r.Array(len(modules))
	for _, m := range modules {
		r.Map(4)
		r.BulkString("name")
		r.BulkString(m.Name)
		r.BulkString("ver")
		r.Int(m.Version)
		r.BulkString("path")
		r.BulkString("")
		r.BulkString("args")
		r.Array(0)
	}
}

func infoModules() (fields []InfoField) {
	for _, m := range command.Modules() {
		value := fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]", m.Name, m.Version)
		fields = append(fields, InfoField{"module", value})
	}
	return fields
}
