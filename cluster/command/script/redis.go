package script

import "math"

// The small functions of the library redis. Their error texts are Redis's.

func (m *machine) sha1(args []value) (problem string) {
	if len(args) != 1 {
		return "ERR wrong number of arguments"
	}
	m.answer.BulkString(SHA(args[0].text))
	return ""
}

// longestLog bounds a message of redis.log.
const longestLog = 1024

func (m *machine) log(args []value) (problem string) {
	switch {
	case len(args) < 2:
		return "ERR redis.log() requires two arguments or more."
	case !args[0].numeric:
		return "ERR First argument must be a number (log level)."
	case !(args[0].number >= 0 && args[0].number < 4):
		return "ERR Invalid debug level."
	}
	var text []byte
	for _, v := range args[1:] {
		if v.text != nil && len(text) < longestLog {
			text = append(append(text, v.text[:min(len(v.text), longestLog)]...), ' ')
		}
	}
	if m.call.Host != nil { // a library's code has none
		m.call.Host.Log(int(args[0].number), string(text[:min(max(len(text)-1, 0), longestLog)]))
	}
	return ""
}

func (m *machine) setResp(args []value) (problem string) {
	if len(args) != 1 {
		return "ERR redis.setresp() requires one argument."
	}
	version := math.Trunc(args[0].number)
	if version != 2 && version != 3 {
		return "ERR RESP version must be 2 or 3."
	}
	m.setRESP3(version == 3)
	return ""
}

// setRepl checks its argument. What a script changes is always replicated, since replicas would
// differ otherwise.
func (m *machine) setRepl(args []value) (problem string) {
	if len(args) != 1 {
		return "ERR redis.set_repl() requires one argument."
	}
	if flags := args[0].number; !(flags > -1 && flags < 4) {
		return "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE."
	}
	return ""
}

// mayCall answers redis.acl_check_cmd.
func (m *machine) mayCall(args []value) (problem string) {
	if problem := m.takeArguments(args); problem != "" || m.stopped != nil {
		return problem
	}
	spec := lookUp(m.args)
	if spec == nil {
		return "ERR Invalid command passed to redis.acl_check_cmd()"
	}
	answer := "#t\r\n"
	if m.call.Host.Refusal(spec, m.args, false) != "" {
		answer = "#f\r\n"
	}
	m.answer.Buf = append(m.answer.Buf, answer...)
	return ""
}

// double writes a number of the script's result for the client.
func (m *machine) double(args []value) (problem string) {
	m.answer.RESP3 = m.call.Reply.RESP3
	m.answer.Double(args[0].number)
	return ""
}
