package conformance

import (
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
	"github.com/zankv/zankv/cluster/command/script"
)

// layerScripts runs scripts for the pure command layer.
type layerScripts struct {
	known map[string]*script.Script
	inner *commandtest.Executor // evaluates the commands of scripts

	libraries script.Libraries
}

func (l *layerScripts) Eval(c *command.Context, byName bool, keys, args [][]byte) error {
	s := l.known[strings.ToLower(string(c.Args[1]))]
	if !byName {
		var problem string
		if s, problem = script.Compile(c.Args[1]); problem != "" {
			c.Reply.Error(problem)
			return nil
		}
		l.known[s.SHA] = s
	}
	if s == nil {
		c.Reply.Error(command.ErrNoScript)
		return nil
	}
	return script.Eval(c, s, keys, args, l)
}

func (l *layerScripts) Load(c *command.Context, body []byte) error {
	s, problem := script.Compile(body)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	l.known[s.SHA] = s
	c.Reply.BulkString(s.SHA)
	return nil
}

func (l *layerScripts) Exists(name []byte) (bool, error) {
	return l.known[strings.ToLower(string(name))] != nil, nil
}

func (l *layerScripts) Flush(c *command.Context) error {
	clear(l.known)
	c.Reply.OK()
	return nil
}

// Run implements script.Host.
func (l *layerScripts) Run(_ *command.Spec, args [][]byte, reply *command.Reply) error {
	l.inner.RESP3 = reply.RESP3
	reply.Buf = append(reply.Buf, l.inner.Do(args...)...)
	return nil
}

// Publish implements script.Host.
func (l *layerScripts) Publish(command.Publication) (int64, error) { return 0, nil }

// Refusal implements script.Host.
func (l *layerScripts) Refusal(*command.Spec, [][]byte, bool) string { return "" }

// Trace implements script.Host.
func (l *layerScripts) Trace([][]byte) {}

// Log implements script.Host.
func (l *layerScripts) Log(int, string) {}

func (l *layerScripts) Call(c *command.Context) error { return l.libraries.Call(c, l) }

func (l *layerScripts) Function(c *command.Context) error {
	changes := map[string]string{}
	l.libraries.Answer(c, func(name, code string) { changes[name] = code })
	for name, code := range changes {
		if delete(l.libraries, name); code != "" {
			l.libraries[name], _ = script.NewLibrary(code)
		}
	}
	return nil
}
