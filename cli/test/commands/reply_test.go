package commands

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// reply is a value of RESP. A map has its keys and values in turns.
type reply struct {
	kind     byte
	text     string
	elements []reply
}

func (r reply) isError() bool { return r.kind == '-' }

// field returns the value of a key in a map, or the zero reply.
func (r reply) field(name string) reply {
	for i := 0; i+1 < len(r.elements); i += 2 {
		if r.elements[i].text == name {
			return r.elements[i+1]
		}
	}
	return reply{}
}

// find returns the first value in r, at any depth, for which matches is true.
func (r reply) find(matches func(reply) bool) (found reply, ok bool) {
	if matches(r) {
		return r, true
	}
	for _, e := range r.elements {
		if found, ok = e.find(matches); ok {
			return found, true
		}
	}
	return reply{}, false
}

func (r reply) needsRESP3() bool { return !strings.ContainsRune("+-:$*", rune(r.kind)) }

func (r reply) String() string {
	if r.elements != nil {
		return fmt.Sprintf("%c%v", r.kind, r.elements[:min(len(r.elements), 8)])
	}
	return fmt.Sprintf("%c%.200q", r.kind, r.text)
}

// readReply reads one value. Unlike a client library, it accepts nothing that the protocol forbids.
func readReply(in *bufio.Reader) (reply, error) {
	line, err := in.ReadString('\n')
	if err != nil && line != "" {
		return reply{}, fmt.Errorf("incomplete line %.200q: %v", line, err)
	} else if err != nil {
		return reply{}, err
	}
	body, ended := strings.CutSuffix(line, "\r\n")
	if !ended || body == "" || strings.Contains(body, "\r") {
		return reply{}, fmt.Errorf("malformed line %.200q", line)
	}
	r := reply{kind: body[0], text: body[1:]}
	n, notInteger := strconv.ParseInt(r.text, 10, 64)
	_, notDouble := strconv.ParseFloat(r.text, 64)
	switch {
	case r.kind == '+', r.kind == '-', r.kind == ':' && notInteger == nil, r.kind == ',' && notDouble == nil:
	case body == "_", body == "#t", body == "#f", body == "$-1", body == "*-1":
	case strings.ContainsRune("$=", rune(r.kind)) && notInteger == nil && n >= 0:
		r.text, err = readBulk(in, n)
	case strings.ContainsRune("*~>", rune(r.kind)) && notInteger == nil && n >= 0:
		r.elements, err = readElements(in, n)
	case r.kind == '%' && notInteger == nil && n >= 0:
		r.elements, err = readElements(in, 2*n)
	default:
		err = fmt.Errorf("malformed line %.200q", line)
	}
	return r, err
}

func readBulk(in *bufio.Reader, size int64) (string, error) {
	b := make([]byte, size+2)
	if _, err := io.ReadFull(in, b); err != nil {
		return "", fmt.Errorf("incomplete string of %d bytes: %v", size, err)
	}
	if string(b[size:]) != "\r\n" {
		return "", fmt.Errorf("string of %d bytes ends with %q", size, b[size:])
	}
	return string(b[:size]), nil
}

// mostElements bounds the test's memory. A node streams as many random members as a negative count asks for.
const mostElements = 200_000

var errEndless = errors.New("the reply has too many elements to read")

func readElements(in *bufio.Reader, n int64) ([]reply, error) {
	elements := []reply{}
	for i := range n {
		if i == mostElements {
			return nil, errEndless
		}
		e, err := readReply(in)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, fmt.Errorf("element %d of %d: %w", i+1, n, err)
		}
		elements = append(elements, e)
	}
	return elements, nil
}
