package feeds

// MaskCount says how often a mask has hidden something, in the database of its changefeed.
type MaskCount struct {
	Path    string `json:"path"`
	Matches uint64 `json:"matches"`
}

// maskCounts adds up the partitions' counts. It returns nil if no partition has reported any.
func maskCounts(s *Status) (all []MaskCount) {
	for i, m := range s.Spec.Masks {
		count, reported := MaskCount{Path: m.Path}, false
		for _, p := range s.Progress {
			if i < len(p.MaskMatches) {
				count.Matches, reported = count.Matches+p.MaskMatches[i], true
			}
		}
		if reported {
			all = append(all, count)
		}
	}
	return all
}
