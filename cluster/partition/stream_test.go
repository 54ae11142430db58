package partition

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// streamRequest resolves a whole line, because the spec of XREAD depends on its arguments.
func streamRequest(line string) *command.Request {
	r := &command.Request{}
	for _, word := range strings.Fields(line) {
		r.Args = append(r.Args, []byte(word))
	}
	var problem string
	if r.Spec, _, problem = command.Resolve(r.Args, &command.DefaultLimits); problem != "" {
		panic(problem)
	}
	return r
}

// An entry wakes all who read the stream. Consumers of a group share the entries, and learn when their
// group is gone.
func TestStreamsWakeTheirReaders(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		run := func(line string) string {
			t.Helper()
			req := streamRequest(line)
			m.submit(req)
			return string(req.Reply.Buf)
		}
		expect(t, "create", run("xgroup create s g 0 mkstream"), "+OK\r\n")
		lines := []string{"xread block 0 streams s $", "xread block 0 streams none s $ $", "xreadgroup group g a block 0 streams s >", "xreadgroup group g b block 0 streams s >"}
		var reqs []*command.Request
		var dones []chan struct{}
		for i, line := range lines {
			reqs = append(reqs, streamRequest(line))
			dones = append(dones, m.pending(reqs[i]))
			m.blockedNow(i + 1)
		}
		const entry = "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
		expect(t, "add", run("xadd s 1-1 f v"), "$3\r\n1-1\r\n")
		for i := range 3 {
			answered(t, lines[i], dones[i])
			expect(t, lines[i], string(reqs[i].Reply.Buf), entry)
		}
		m.blockedNow(1)
		expect(t, "script", run("eval return(redis.call('xadd',KEYS[1],'1-2','f','v')) 1 other"), "$3\r\n1-2\r\n")
		expect(t, "destroy", run("xgroup destroy s g"), ":1\r\n")
		answered(t, lines[3], dones[3])
		expect(t, lines[3], string(reqs[3].Reply.Buf), "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option\r\n")
		c.equal()
		for _, m := range c.members {
			m.equalsItsLog()
		}
	})
}

// Until the switch to the newest formats, no command makes a stream.
func TestStreamsNeedTheirFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.EventFormat = event.StreamFormat - 1 })
		for _, line := range []string{"xadd s 1-1 f v", "xgroup create s g 0 mkstream"} {
			req := streamRequest(line)
			c.leader().submit(req)
			if got := string(req.Reply.Buf); !strings.HasPrefix(got, "-ERR '"+req.Spec.Name+"' needs the newest formats") {
				t.Errorf("%s: %q", line, got)
			}
		}
		expect(t, "exists", c.do("exists", "s"), ":0\r\n")
	})
}
