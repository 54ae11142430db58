package resp

import (
	"bytes"

	"github.com/zankv/zankv/cluster/command"
)

// nextInline reads an inline command: words on one line, with quotes where needed, as people type
// it.
func (p *parser) nextInline(buf []byte) (bool, error) {
	rest := buf[p.pos:min(len(buf), p.pos+maxInline+1)]
	if bytes.HasPrefix(rest, []byte("\x16\x03")) { // a client's hello has a zero byte, so it would wait forever
		return false, errNoTLS
	}
	nl := bytes.IndexByte(rest, '\n')
	if zero := bytes.IndexByte(rest, 0); zero >= 0 && (nl < 0 || zero < nl) {
		nl = -1 // like in line: Redis's strchr ends at a zero byte
	}
	if nl < 0 {
		if len(buf)-p.pos > maxInline {
			return false, errBigInline
		}
		return false, nil
	}
	text := rest[:nl]
	if n := len(text); n > 0 && text[n-1] == '\r' {
		text = text[:n-1]
	}
	words, ok := command.SplitWords(text)
	if !ok {
		return false, errUnbalanced
	}
	p.typed, p.inline = true, words
	p.pos += nl + 1
	return true, nil
}
