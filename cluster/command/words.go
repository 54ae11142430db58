package command

// SplitWords splits a line as Redis's sdssplitargs does. Words are separated by spaces. "Double
// quotes" allow \n \r \t \b \a and \xHH, 'single quotes' only \'. It returns false if a quote isn't
// closed or isn't followed by a space.
func SplitWords(s []byte) ([][]byte, bool) {
	var words [][]byte
	for {
		for len(s) > 0 && isSpace(s[0]) {
			s = s[1:]
		}
		if len(s) == 0 {
			return words, true
		}
		word, rest, ok := splitWord(s)
		if !ok {
			return nil, false
		}
		words, s = append(words, word), rest
	}
}

func splitWord(s []byte) (word, rest []byte, ok bool) {
	word = []byte{}
	for len(s) > 0 && !endsWord(s[0]) {
		switch c := s[0]; c {
		case '"', '\'':
			if word, s, ok = quoted(word, s[1:], c); !ok {
				return nil, nil, false
			}
			return word, s, len(s) == 0 || isSpace(s[0])
		default:
			word, s = append(word, c), s[1:]
		}
	}
	return word, s, true
}

// quoted reads up to the closing quote.
func quoted(word, s []byte, quote byte) (_, rest []byte, ok bool) {
	for len(s) > 0 {
		switch {
		case s[0] == quote:
			return word, s[1:], true
		case s[0] != '\\' || len(s) < 2 || quote == '\'' && s[1] != '\'':
			word, s = append(word, s[0]), s[1:]
		case quote == '\'':
			word, s = append(word, '\''), s[2:]
		case s[1] == 'x' && len(s) >= 4 && isDigit(s[2], true) && isDigit(s[3], true):
			word, s = append(word, unhex(s[2])<<4|unhex(s[3])), s[4:]
		default:
			word, s = append(word, unescape(s[1])), s[2:]
		}
	}
	return nil, nil, false
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'b':
		return '\b'
	case 'a':
		return '\a'
	}
	return c
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// endsWord reports whether c ends an unquoted word. Vertical tabs and form feeds don't: they are
// skipped only between words.
func endsWord(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

func unhex(c byte) byte {
	switch {
	case c >= 'a':
		return c - 'a' + 10
	case c >= 'A':
		return c - 'A' + 10
	}
	return c - '0'
}
