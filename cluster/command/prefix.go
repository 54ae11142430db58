package command

import "bytes"

// withPrefix narrows a range to the names that begin with a prefix. It never widens the range, so a scan
// only advances, even if its pattern changes between two pages.
func withPrefix(in Range, prefix []byte) Range {
	if bytes.Compare(in.From, prefix) < 0 {
		in.From = prefix
	}
	if end := prefixEnd(prefix); end != nil && (in.To == nil || bytes.Compare(end, in.To) < 0) {
		in.To = end
	}
	if in.To != nil && bytes.Compare(in.From, in.To) > 0 {
		in.From = in.To
	}
	return in
}

// prefixEnd returns the least string above all that begin with a prefix, or nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] != 0xff {
			end := bytes.Clone(prefix[:n])
			end[n-1]++
			return end
		}
	}
	return nil
}
