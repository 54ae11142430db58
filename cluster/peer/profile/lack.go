package profile

import (
	"fmt"
	"slices"
)

// Lack is what an application would miss if it moved from one cluster to another.
type Lack struct {
	From        string       `json:"from"`
	To          string       `json:"to"`
	Namespace   string       `json:"namespace"`
	Differences []Difference `json:"differences"`
	// Carried says that the link carries users and settings.
	Carried bool   `json:"carried,omitempty"`
	Action  string `json:"action"`
}

// Compare returns the differences of a move between two clusters, or nil if there are none. noted is the
// target's copy of from, and may be nil.
// The users and settings of a standby don't count in its primary.
func Compare(namespace string, from, to, noted *Profile) *Lack {
	all := Differences(from, to)
	if to.Open && !from.Open {
		all = slices.DeleteFunc(all, Difference.Carried)
	}
	l := Lack{From: from.Cluster, To: to.Cluster, Namespace: namespace, Carried: noted != nil && noted.Carried}
	for i := range all {
		if l.Carried && all[i].Carried() {
			all[i].advise(namespace, from, to)
		}
	}
	return l.with(all)
}

func (l Lack) with(all []Difference) *Lack {
	if len(all) == 0 {
		return nil
	}
	l.Differences, l.Action = all, remedy(all, l.Carried)
	return &l
}

// Without returns the Lack without some differences; nil if none is left. l may be nil.
func (l *Lack) Without(drop func(Difference) bool) *Lack {
	if l == nil {
		return nil
	}
	return l.with(slices.DeleteFunc(slices.Clone(l.Differences), drop))
}

// Undelivered returns the part that the link should have carried, or nil. l may be nil.
func (l *Lack) Undelivered() *Lack {
	return l.Without(func(d Difference) bool { return !l.Carried || !d.Carried() })
}

func (l *Lack) String() string {
	return fmt.Sprintf("namespace %s in %s differs from %s: %s", l.Namespace, l.To, l.From, List(l.Differences))
}
