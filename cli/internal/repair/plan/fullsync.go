package plan

import (
	"encoding/json"
	"fmt"
)

const takeBackMark = "#fullsync "

// TakeBack says that a plan takes back unfinished full syncs.
type TakeBack struct {
	Syncs []Sync `json:"syncs"`
	// Complete means that the plan's put lines take back all of them. Puts is the number of those lines.
	Complete bool   `json:"complete"`
	Puts     uint64 `json:"puts"`
}

// Sync is the full sync of one partition, as it was when the plan was made.
type Sync struct {
	Namespace string `json:"namespace"`
	Partition uint32 `json:"partition"`
	Source    string `json:"source"`
	Progress  uint64 `json:"progress,string"`
}

// AppendTakeBack appends the line of t, unless it has no syncs.
func AppendTakeBack(dst []byte, t *TakeBack) []byte {
	if len(t.Syncs) == 0 {
		return dst
	}
	text, _ := json.Marshal(t) // it has only numbers and strings
	return fmt.Appendf(dst, "%s%s\n", takeBackMark, text)
}

// TakeBack returns the content of that line, or nil if no line so far is one.
func (p *Reader) TakeBack() (t *TakeBack, err error) {
	if p.takeBack == "" {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(p.takeBack), &t); err != nil {
		return nil, fmt.Errorf("the line that begins with %sis damaged: %w", takeBackMark, err)
	}
	return t, nil
}
