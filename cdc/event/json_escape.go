package event

import "encoding/binary"

// appendEscaped appends valid UTF-8 as the content of a JSON string. It escapes DEL and the C1
// controls too, which JSON doesn't require, so that a line is safe on a terminal.
func appendEscaped[T string | []byte](dst []byte, s T) []byte {
	for {
		n := plainWords(s)
		for ; n < len(s); n++ {
			if plain[s[n]] {
				continue
			}
			if s[n] != leadOfC1 || n+1 < len(s) && s[n+1] < 0xA0 {
				break
			}
			n = min(n+1, len(s)-1) // a printable character of two bytes, such as °
		}
		dst, s = append(dst, s[:n]...), s[n:]
		switch {
		case len(s) == 0:
			return dst
		case s[0] == leadOfC1:
			dst, n = appendUnicodeEscape(dst, s[1]), 2
		default:
			dst, n = appendEscapedPiece(dst, s)
		}
		s = s[n:]
	}
}

// leadOfC1 is the first byte of the C1 controls: U+0080 to U+009F are C2 80 to C2 9F.
const leadOfC1 = 0xC2

// appendEscapedPiece escapes the first bytes of s, at most up to a leadOfC1, and returns their
// number. Where one byte needs an escape, more usually follow: a JSON document has a quote every
// few bytes. Treating all bytes alike is then faster than finding and copying the runs between them.
func appendEscapedPiece[T string | []byte](dst []byte, s T) (out []byte, taken int) {
	const room = 512
	var buf [room + 8]byte
	s = s[:min(len(s), room/longestForm)]
	n := uint64(0)
	for ; taken < len(s) && s[taken] != leadOfC1; taken++ {
		form := jsonForms[s[taken]]
		at := n % room // n is less than room; this only spares the bounds check
		binary.LittleEndian.PutUint64(buf[at:at+8], form)
		n += form >> 56
	}
	return append(dst, buf[:n]...), taken
}

func appendUnicodeEscape(dst []byte, c byte) []byte {
	const digits = "0123456789abcdef"
	return append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
}

const longestForm = len(`\u0000`)

// jsonForms has the text of each byte in a JSON string, little-endian. The highest byte is the
// text's length.
var jsonForms = func() (t [256]uint64) {
	letters := map[byte]byte{'"': '"', '\\': '\\', '\n': 'n', '\r': 'r', '\t': 't'}
	for i := range t {
		c, text := byte(i), []byte{byte(i)}
		if letter, ok := letters[c]; ok {
			text = []byte{'\\', letter}
		} else if c < 0x20 || c == 0x7F {
			text = appendUnicodeEscape(nil, c)
		}
		form := [8]byte{7: byte(len(text))}
		copy(form[:], text)
		t[c] = binary.LittleEndian.Uint64(form[:])
	}
	return t
}()

// plainWords returns the length of a beginning of s that is ASCII and needs no escape. It looks at
// eight bytes at once: a byte's highest bit is set after a subtraction if the byte was too small.
func plainWords[T string | []byte](s T) (n int) {
	const ones = 0x0101010101010101
	for ; len(s)-n >= 8; n += 8 {
		b := s[n : n+8]
		w := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 | uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		control, quote, backslash, del := w-ones*' ', (w^ones*'"')-ones, (w^ones*'\\')-ones, w+ones
		if (w|control|quote|backslash|del)&(ones*0x80) != 0 {
			break
		}
	}
	return n
}

// plain marks the bytes that need no escape in a JSON string.
var plain = func() (t [256]bool) {
	for c := range t {
		t[c] = c >= 0x20 && c != '"' && c != '\\' && c != 0x7F && c != leadOfC1
	}
	return t
}()
