package profile

import (
	"fmt"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
)

// Due returns the settings that own's cluster has to take from theirs, by name.
func Due(own, theirs *Profile) map[string]Setting {
	due := map[string]Setting{}
	consider := func(name string) {
		if s, ok := later(name, own, theirs); ok {
			due[name] = s
		}
	}
	for name := range own.Settings {
		consider(name)
	}
	for name := range theirs.Settings {
		consider(name)
	}
	return due
}

// later returns theirs's version of a setting, and whether it replaces own's.
func later(name string, own, theirs *Profile) (Setting, bool) {
	o, here := own.Settings[name]
	t, there := theirs.Settings[name]
	isUser := strings.HasPrefix(name, meta.SharedUser)
	switch {
	case t.Digest == clearPassword:
		return t, false
	case isUser && !here && own.Forgotten > 0 && t.Time <= own.Forgotten: // it may have been deleted here
		return t, false
	case isUser && !there && o.Digest != "" && o.Time > 0 && o.Time <= theirs.Forgotten:
		t.Time = theirs.Forgotten + 1
	}
	if own.Open && !theirs.Open && (!isUser || t.Digest != "") {
		return t, false
	}
	if t.Time != o.Time {
		return t, t.Time > o.Time
	}
	neverSet := o.Time == 0 && o.Digest == ""
	return t, t.Digest != o.Digest && theirs.Open && (!own.Open || neverSet)
}

// Versions returns what a namespace has to take of an exported profile. open says that its clients can write.
func Versions(ns *meta.Namespace, open bool, theirs *Profile) (map[string]meta.SharedVersion, error) {
	own := Of("", ns, nil)
	own.Open = open
	versions := map[string]meta.SharedVersion{}
	for name, s := range Due(own, theirs) {
		if (s.Digest == "") != (s.Content == "") {
			return nil, fmt.Errorf("the profile of %s lacks the content of %.140q", theirs.Cluster, name)
		}
		versions[name] = meta.SharedVersion{Time: s.Time, Content: s.Content}
	}
	return versions, nil
}
