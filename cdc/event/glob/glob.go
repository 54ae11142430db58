// Package glob matches byte strings with Redis's glob-style patterns. It is pure.
package glob

// Selects is Match for the names of keys and elements, as in KEYS and SCAN: the pattern * stands for
// all names, also the empty one.
func Selects(pattern, name []byte) bool { return string(pattern) == "*" || Match(pattern, name) }

// Literal returns the only name that a pattern matches. ok is false if the pattern has a wildcard.
func Literal(pattern []byte) (name []byte, ok bool) {
	for i := 0; i < len(pattern); i++ {
		switch b := pattern[i]; {
		case b == '*' || b == '?' || b == '[':
			return nil, false
		case b == '\\' && i+1 < len(pattern):
			i++
		}
		name = append(name, pattern[i])
	}
	return name, true
}

// Prefix returns the literal prefix of a pattern: all names that match begin with it. It includes escaped
// bytes, and classes of one byte such as [*], which is how Python's libraries escape.
func Prefix(pattern []byte) (prefix []byte) {
	for p := pattern; len(p) > 0; {
		switch {
		case p[0] == '\\' && len(p) > 1:
			prefix, p = append(prefix, p[1]), p[2:]
		case p[0] == '[' && len(p) > 2 && p[2] == ']' && p[1] != '^' && p[1] != '\\' && p[1] != ']':
			prefix, p = append(prefix, p[1]), p[3:]
		case p[0] == '*' || p[0] == '?' || p[0] == '[':
			return prefix
		default:
			prefix, p = append(prefix, p[0]), p[1:]
		}
	}
	return prefix
}

// Match reports whether s matches a glob-style pattern, by the rules of Redis (util.c,
// stringmatchlen). * matches any bytes and ? any one byte. [abc] and [a-z] match one byte of a
// class, and [^abc] one byte outside it. \ makes the next byte literal. All other bytes match
// themselves.
//
// Patterns work on bytes, not characters. Match also copies Redis's peculiarities. The closing
// bracket of a class may be missing at the end. A range may be given backwards, and its bounds are
// compared as signed bytes. Only the empty pattern matches the empty string.
//
// It takes at most len(pattern)·len(s) steps, because backtracking to the last star is enough. If
// the part after it matches nowhere, no earlier star can help.
func Match(pattern, s []byte) bool {
	if len(s) == 0 {
		return len(pattern) == 0
	}
	p, i := 0, 0
	// The index after the last star, and the index in s where the part after that star was last
	// tried.
	star, mark := -1, 0
	for i < len(s) {
		if p < len(pattern) && pattern[p] == '*' {
			p++
			star, mark = p, i
			continue
		}
		if p < len(pattern) {
			if width, ok := matchOne(pattern[p:], s[i]); ok {
				p += width
				i++
				continue
			}
		}
		if star < 0 {
			return false
		}
		mark++
		p, i = star, mark
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}

// matchOne matches one byte with the first element of a pattern. width is the length of that
// element.
func matchOne(pattern []byte, b byte) (width int, ok bool) {
	switch pattern[0] {
	case '?':
		return 1, true
	case '[':
		return matchClass(pattern, b)
	case '\\':
		if len(pattern) > 1 {
			return 2, pattern[1] == b
		}
	}
	return 1, pattern[0] == b
}

// matchClass matches one byte with the class at the start of pattern.
func matchClass(pattern []byte, b byte) (width int, ok bool) {
	i, negated := 1, false
	if i < len(pattern) && pattern[i] == '^' {
		i, negated = 2, true
	}
	for i < len(pattern) {
		switch {
		case pattern[i] == '\\' && i+1 < len(pattern):
			ok = ok || pattern[i+1] == b
			i += 2
		case pattern[i] == ']':
			return i + 1, ok != negated
		case i+2 < len(pattern) && pattern[i+1] == '-':
			from, to := int8(pattern[i]), int8(pattern[i+2])
			c := int8(b)
			ok = ok || min(from, to) <= c && c <= max(from, to)
			i += 3
		default:
			ok = ok || pattern[i] == b
			i++
		}
	}
	return i, ok != negated
}
