package profile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
)

// Kinds of differences.
const (
	KindUser       = "user"
	KindPassword   = "password"
	KindSetting    = "setting"
	KindChangefeed = "changefeed"
	KindGroup      = "__cdc__ group"
)

// Difference is something that an application would miss in another cluster.
type Difference struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	How  string `json:"how"`
	// Command ends a difference that no link ends by itself. It is to be run in the cluster In. Only a Lack has them.
	Command string `json:"command,omitempty"`
	In      string `json:"in,omitempty"`
}

const missing = "missing"

// Carried reports whether a link that carries settings ends the difference.
func (d Difference) Carried() bool { return d.Kind != KindChangefeed && d.Kind != KindGroup }

func (d Difference) String() string {
	return strings.TrimSpace(d.Kind+" "+d.Name) + " (" + d.How + ")"
}

// Differences returns how a profile differs from that of the application's cluster, from. It leaves out the
// changefeeds and groups that only to has.
func Differences(from, to *Profile) (all []Difference) {
	names := slices.Concat(slices.Collect(maps.Keys(from.Settings)), slices.Collect(maps.Keys(to.Settings)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if f, t := from.Settings[name], to.Settings[name]; f.Digest != t.Digest || f.Digest == clearPassword {
			all = append(all, ofSetting(name, f, t, from.Cluster, to.Cluster))
		}
	}
	for _, spec := range from.Changefeeds {
		if to.Changefeed(spec.ID) == nil {
			all = append(all, Difference{Kind: KindChangefeed, Name: spec.ID, How: missing})
		}
	}
	for _, group := range from.Groups {
		if _, found := slices.BinarySearch(to.Groups, group); !found {
			all = append(all, Difference{Kind: KindGroup, Name: group, How: missing})
		}
	}
	return all
}

func ofSetting(name string, f, t Setting, from, to string) Difference {
	d := Difference{Kind: KindPassword}
	if login, isUser := strings.CutPrefix(name, meta.SharedUser); isUser {
		d.Kind, d.Name = KindUser, login
	} else if name != meta.SharedPassword {
		show := func(s Setting) string {
			if s.Digest == "" {
				return "the default"
			}
			return s.Digest
		}
		return Difference{Kind: KindSetting, Name: name, How: show(t) + " instead of " + show(f)}
	}
	switch {
	case t.Digest == "":
		d.How = missing
	case f.Digest == "" && f.Time > 0:
		d.How = "deleted in " + from
	case f.Digest == "":
		d.How = "only in " + to
	case d.Kind == KindUser:
		d.How = "other rules or passwords"
	case f.Digest == clearPassword:
		d.How = "not compared: " + from + " stores it without a hash"
	default:
		d.How = "may differ: each cluster has its own hash"
	}
	return d
}

// advise sets the Command of a user or setting that a link would leave behind, because it has no time or no hash.
func (d *Difference) advise(namespace string, from, to *Profile) {
	name := d.Name
	switch d.Kind {
	case KindUser:
		name = meta.SharedUser + d.Name
	case KindPassword:
		name = meta.SharedPassword
	}
	f, due := later(name, to, from)
	set := "placedriver ctl namespace set " + namespace
	switch option := meta.FindOption(name); {
	case f.Digest == clearPassword:
		d.Command, d.In = "placedriver ctl upgrade formats", from.Cluster
	case due || f.Digest == "" || f.Time > 0 || to.Settings[name].Time > 0:
	case d.Kind == KindUser:
		d.Command, d.In = "ACL SETUSER "+d.Name, from.Cluster
	case d.Kind == KindPassword:
		d.Command, d.In = set+" --password-file FILE", from.Cluster
	case option != nil: // repeating the value in from would change nothing
		d.Command, d.In = fmt.Sprintf("%s --%s=%s", set, option.Flag, f.Digest), to.Cluster
	}
}

// listed is the number of differences that a message names.
const listed = 12

// List returns differences, or their texts, as one line for people.
func List[T Difference | string](all []T) string {
	texts := make([]string, 0, listed+1)
	for _, d := range all[:min(len(all), listed)] {
		texts = append(texts, fmt.Sprint(d))
	}
	if len(all) > listed {
		texts = append(texts, fmt.Sprintf("and %d more", len(all)-listed))
	}
	return strings.Join(texts, ", ")
}

// remedy returns what ends some differences. carried says that the link carries settings.
func remedy(all []Difference, carried bool) string {
	var steps []string
	has := func(kind string) bool {
		return slices.ContainsFunc(all, func(d Difference) bool { return d.Kind == kind })
	}
	var commands []string
	undecided := false
	for _, d := range all {
		if d.Command != "" {
			commands = append(commands, fmt.Sprintf("run `%s` in %s", d.Command, d.In))
		} else if d.Carried() {
			undecided = true
		}
	}
	if len(commands) > 0 {
		steps = append(steps, "a link leaves behind a password without a hash, and can't order changes that have no "+
			"time, such as those of release 1.0.0; to send them, "+List(commands))
	}
	switch {
	case undecided && carried:
		steps = append(steps, "see the syncer's log; if the standby has the later change of a user or setting, "+
			"make that change in the primary too, or undo it")
	case undecided:
		steps = append(steps, "run zankv-cdc sync with --settings, which carries users and settings")
	}
	if has(KindChangefeed) {
		steps = append(steps, "switchover and failover move Kafka changefeeds with --changefeeds; "+
			"create others with a destination of their own")
	}
	if has(KindGroup) {
		steps = append(steps, "create the groups after the switch: positions belong to one cluster")
	}
	return strings.Join(steps, "; ")
}
