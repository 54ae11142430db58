package archive

import "slices"

// Hole returns an error if a segment is missing between older ones and the rest. The Reader has only the
// segments after it. Retention leaves no hole, because it removes the oldest segment first.
func (r *Reader) Hole() error { return r.hole }

// holeBefore looks among the segments outside the stream for one with lines from before its first part.
func (d *folder) holeBefore(first *part, rest []segment) error {
	for _, s := range slices.Backward(rest) {
		if s.size > 0 && s.compare(first.prev) < 0 && s.after.Compare(first.after) < 0 {
			return corrupt("%s lacks a segment between %s and %s, so only the changes after %s can be read",
				d.path, s.name(), first.name(), first.after)
		}
	}
	return nil
}
