package conformance

import (
	"bytes"
	"fmt"
	"strconv"
)

// newerDocs are the fields that COMMAND DOCS returns in Redis 7.2 but not in 7.0. The comparison of
// arguments ignores them.
var newerDocs = map[string]bool{"display_text": true}

// newerArguments are the commands whose arguments are documented differently in Redis 7.2 and 7.0.
// For the first two, 7.0 has none.
var newerArguments = map[string]bool{
	"command|getkeys": true, "command|getkeysandflags": true, "zrank": true, "zrevrank": true,
	"xadd": true, "xsetid": true, "xgroup|create": true, "xgroup|createconsumer": true, "xgroup|delconsumer": true, "xgroup|destroy": true, "xgroup|setid": true,
	"xreadgroup": true, "xclaim": true, "xinfo|consumers": true, "xinfo|stream": true,

	// They have options of later releases. `make conformance` compares those.
	"set": true, "hscan": true, "zscan": true, "bitop": true, "xtrim": true,
	"zunion": true, "zinter": true, "zunionstore": true, "zinterstore": true,
}

// The fields of a reply to COMMAND INFO that differ between releases of Redis.
const (
	infoArity = 1
	infoFlags = 2
	infoTips  = 7
)

// newerInfo has the fields of COMMAND INFO in which Redis 7.2.11 differs from 7.0.
var newerInfo = map[string]struct {
	field int
	value string
}{
	"blmove":                  {infoFlags, "[write denyoom blocking]"},
	"blpop":                   {infoFlags, "[write blocking]"},
	"brpop":                   {infoFlags, "[write blocking]"},
	"brpoplpush":              {infoFlags, "[write denyoom blocking]"},
	"bzpopmax":                {infoFlags, "[write blocking fast]"},
	"bzpopmin":                {infoFlags, "[write blocking fast]"},
	"client|setname":          {infoTips, "[request_policy:all_nodes response_policy:all_succeeded]"},
	"cluster|shards":          {infoFlags, "[loading stale]"},
	"cluster|slots":           {infoFlags, "[loading stale]"},
	"command|getkeys":         {infoArity, "-3"},
	"command|getkeysandflags": {infoArity, "-3"},
	"config|resetstat":        {infoTips, "[request_policy:all_nodes response_policy:all_succeeded]"},
	"config|rewrite":          {infoTips, "[request_policy:all_nodes response_policy:all_succeeded]"},
	"latency|reset":           {infoTips, "[request_policy:all_nodes response_policy:agg_sum]"},
	"msetnx":                  {infoTips, "[]"},
	"randomkey":               {infoTips, "[request_policy:all_shards response_policy:special nondeterministic_output]"},
	"scan":                    {infoTips, "[nondeterministic_output request_policy:special response_policy:special]"},
	"wait":                    {infoFlags, "[]"},
}

// info compares a command's reply to COMMAND INFO on both targets, and a field of newerInfo with
// that table.
func (p *pair) info(command string) {
	p.tb.Helper()
	newer, ok := newerInfo[command]
	if !ok {
		p.line("command info " + command)
		return
	}
	fields := func(of Target) []any {
		v, _ := decode(of.Do([]byte("command"), []byte("info"), []byte(command)))
		return v.([]any)[0].([]any)
	}
	got, want := fields(p.ours), fields(p.oracle)
	want[newer.field] = newer.value
	if fmt.Sprint(got) != fmt.Sprint(want) {
		p.tb.Errorf("command info %s is\n  %v\nand Redis 7.2 says\n  %v", command, got, want)
	}
}

// docs compares a command's documented arguments on both targets: names, types, tokens, flags, key
// specifications and nesting.
func (p *pair) docs(command string) {
	p.tb.Helper()
	if newerArguments[command] {
		return
	}
	words := [][]byte{[]byte("command"), []byte("docs"), []byte(command)}
	got, want := docArguments(p.ours.Do(words...)), docArguments(p.oracle.Do(words...))
	if got != want {
		p.tb.Errorf("command docs %s: arguments are\n  %s\nand Redis says\n  %s", command, got, want)
	}
}

// docArguments prints the arguments in the reply to COMMAND DOCS for one command.
func docArguments(reply []byte) string {
	v, _ := decode(reply)
	top, _ := v.([]any)
	if len(top) != 2 {
		return fmt.Sprintf("not documented: %.100q", reply)
	}
	fields, _ := top[1].([]any)
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] == "arguments" {
			return fmt.Sprint(withoutNewer(fields[i+1]))
		}
	}
	return "none"
}

// withoutNewer removes the fields in newerDocs.
func withoutNewer(v any) any {
	list, ok := v.([]any)
	if !ok {
		return v
	}
	var kept []any
	for i := 0; i < len(list); i++ {
		if name, ok := list[i].(string); ok && newerDocs[name] {
			i++
			continue
		}
		kept = append(kept, withoutNewer(list[i]))
	}
	return kept
}

// decode reads a RESP value. It returns strings and numbers as strings, and aggregates as lists. A
// map becomes a list of alternating keys and values.
func decode(reply []byte) (v any, rest []byte) {
	line, rest, _ := bytes.Cut(reply, []byte("\r\n"))
	n, _ := strconv.Atoi(string(line[1:]))
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return nil, rest
		}
		return string(rest[:n]), rest[n+2:]
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		list := make([]any, max(n, 0))
		for i := range list {
			list[i], rest = decode(rest)
		}
		return list, rest
	}
	return string(line[1:]), rest
}
