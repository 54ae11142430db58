//zankv:test system
package source

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tidwall/redcon"
)

const ping = "*1\r\n$4\r\nPING\r\n"

var malformed = map[string]string{
	"PING\r\n":              `offset 14: got "PING\r\n", want '*' and a number`,
	"\n":                    `got "\n"`,
	"*0\r\n":                "a command is empty",
	"*-1\r\n":               "want '*'",
	"*1\n":                  "want '*'",
	"*99999999999\r\n":      "want '*'",
	"*1\r\n:4\r\n":          "offset 18",
	"*1\r\n$1\r\nab\r\n":    "longer than announced",
	"*1\r\n$2000000000\r\n": "name is too long",
	"*3\r\n$3\r\nset\r\n$1\r\nk\r\n$500000000\r\n": `"SET" of key "k" can't be replayed`,
	"*" + strings.Repeat("1", 100_000):             "want '*'",
}

func TestMalformedStreams(t *testing.T) {
	for stream, want := range malformed {
		p := NewParser(strings.NewReader(ping+stream), 0)
		if _, err := p.Next(); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Next(); !Final(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", stream, err, want)
		}
	}
}

// Any bytes give commands that another parser agrees with, or an error.
func FuzzParser(f *testing.F) {
	f.Add([]byte(ping + "*2\r\n$0\r\n\r\n$2\r\n\r\n\r\n" + ping[:7]))
	for stream := range malformed {
		f.Add([]byte(stream))
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		p := NewParser(iotest.HalfReader(bytes.NewReader(stream)), 0)
		for {
			from := p.Offset()
			args, err := p.Next()
			if err != nil {
				if !Final(err) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Fatal(err)
				}
				return
			}
			whole, want, _, rest, err := redcon.ReadNextCommand(stream[from:p.Offset()], nil)
			if !whole || err != nil || len(rest) > 0 || !bytes.Equal(bytes.Join(args, []byte{0}), bytes.Join(want, []byte{0})) {
				t.Fatalf("got %q, want %q (%v)", args, want, err)
			}
		}
	})
}

// The mark behind a dump may come in pieces, and a dump that breaks off is no dump.
func TestReceiveDump(t *testing.T) {
	mark := strings.Repeat("m", idLength-1) + "!"
	dump := "REDIS" + mark[:idLength-1] + "0014"
	for sent, complete := range map[string]bool{
		"\n\n$EOF:" + mark + "\r\n" + dump + mark: true, "$48\r\n" + dump: true,
		"$EOF:" + mark + "\r\n" + dump: false, "$49\r\n" + dump: false,
	} {
		var got strings.Builder
		l := &Link{in: bufio.NewReader(iotest.OneByteReader(strings.NewReader(sent)))}
		err := l.ReceiveDump(&got)
		if complete && (err != nil || got.String() != dump) || !complete && (err == nil || Final(err)) {
			t.Errorf("%q: got %q and %v", sent, &got, err)
		}
	}
}
