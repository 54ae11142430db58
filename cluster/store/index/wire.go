package index

import (
	"encoding/binary"
	"errors"
)

// A Share and an Answer are sent as their fields in order. Numbers and truth values are uvarints. A
// byte string or a list follows its length.

// Append appends the share's encoding.
func (s *Share) Append(dst []byte) []byte {
	dst = appendNumbers(dst, uint64(s.Bytes), uint64(s.Skip), uint64(len(s.Keys)))
	for _, key := range s.Keys {
		dst = appendBytes(dst, key)
	}
	return appendBytes(appendBool(dst, s.Walk), s.From)
}

// DecodeShare reads what Share.Append has written. The result points into p.
func DecodeShare(p []byte) (Share, error) {
	d := decoder{p: p}
	s := Share{Bytes: int(int32(d.number())), Skip: int(int32(d.number()))}
	for n := d.length(); n > 0; n-- {
		s.Keys = append(s.Keys, d.bytes())
	}
	s.Walk, s.From = d.number() != 0, d.bytes()
	return s, d.end()
}

// Append appends the answer's encoding.
func (a *Answer) Append(dst []byte) []byte {
	dst = appendBytes(append(dst, byte(a.Outcome)), []byte(a.Name))
	dst = appendNumbers(dst, a.ID, uint64(a.Total), uint64(len(a.Hits)))
	for i := range a.Hits {
		h := &a.Hits[i]
		dst = appendBytes(appendBool(appendBytes(appendBytes(dst, h.Key), h.Term), h.Missing), h.Body)
	}
	return dst
}

// DecodeAnswer reads what Answer.Append has written. The result points into p.
func DecodeAnswer(p []byte) (Answer, error) {
	d := decoder{p: p}
	a := Answer{Outcome: Outcome(d.number()), Name: string(d.bytes()), ID: d.number(), Total: int64(d.number())}
	for n := d.length(); n > 0 && !d.bad; n-- {
		a.Hits = append(a.Hits, Hit{Key: d.bytes(), Term: d.bytes(), Missing: d.number() != 0, Body: d.bytes()})
	}
	d.bad = d.bad || a.Outcome < Complete || a.Outcome > TooSlow
	return a, d.end()
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendBytes(dst, b []byte) []byte { return append(appendNumbers(dst, uint64(len(b))), b...) }

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

type decoder struct {
	p   []byte
	bad bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.p)
	if size <= 0 {
		d.p, d.bad = nil, true
		return 0
	}
	d.p = d.p[size:]
	return n
}

// length reads the length of something that follows.
func (d *decoder) length() int {
	n := d.number()
	if n > uint64(len(d.p)) {
		d.p, d.bad = nil, true
		return 0
	}
	return int(n)
}

func (d *decoder) bytes() []byte {
	n := d.length()
	b := d.p[:n:n]
	d.p = d.p[n:]
	return b
}

// ErrGarbled means that another node has sent something that this release can't read.
var ErrGarbled = errors.New("ERR another node sent a message about an index that this node doesn't know")

func (d *decoder) end() error {
	if d.bad || len(d.p) > 0 {
		return ErrGarbled
	}
	return nil
}
