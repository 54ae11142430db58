// Package wayback tells an operator how a namespace returns from an unfinished full sync to its last consistent state.
package wayback

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// backupDir stands for the operator's directory of backups, which the cluster doesn't know.
const backupDir = "BACKUP-DIR"

// Way describes the unfinished full syncs into a namespace and its databases.
type Way struct {
	Namespace  string      `json:"namespace"`
	Partitions []Partition `json:"partitions"`
	// Commands take the syncs back. They are missing if no partition has a way back.
	Commands []string `json:"commands,omitempty"`
	// Accept is the command that keeps the keys as they are.
	Accept string `json:"accept"`
}

// Partition is one partition's part of a full sync.
type Partition struct {
	Name   string    `json:"partition"`
	Source string    `json:"source"`
	Began  time.Time `json:"began"`
	// Finished means that only other partitions lack their part of the sync.
	Finished bool `json:"finished,omitempty"`
	// ReturnsTo is the time up to which the partition has the source's writes after the way back.
	ReturnsTo   time.Time `json:"returns_to,omitzero"`
	NeedsBackup bool      `json:"needs_backup,omitempty"`
	NoWayBack   string    `json:"no_way_back,omitempty"`
}

// Of returns the way back from some records of a namespace, or nil if no partition is torn. nodes name its cluster.
func Of(nodes, namespace string, records client.FullSyncs) *Way {
	command := func(name string, options ...string) string {
		words := []string{"zankv-repair", name, "--nodes", nodes, "--namespace", namespace}
		return shell.Command(append(words, options...)...)
	}
	w := &Way{Namespace: namespace, Accept: command("fullsync", "--accept")}
	for _, s := range records.Interrupted() {
		p := Partition{
			Name: s.Name(), Source: s.Cluster, Began: time.Unix(0, s.Began).UTC(),
			NeedsBackup: s.NeedsBackup, NoWayBack: s.NoWayBack, Finished: s.Ended != 0,
		}
		if p.NoWayBack == "" {
			p.ReturnsTo = time.Unix(0, cmp.Or(s.Had, s.Began)).UTC()
		}
		w.Partitions = append(w.Partitions, p)
	}
	if w.Partitions == nil {
		return nil
	}
	if slices.ContainsFunc(w.Partitions, func(p Partition) bool { return p.NoWayBack == "" }) {
		// The files of an earlier disaster may still be there, and undo overwrites none.
		plan := fmt.Sprintf("fullsync-%s-%s.plan", namespace, w.began().Format("20060102T150405Z"))
		options := []string{"--command", conflict.TakeoverCommand, "--plan", plan}
		if w.needsBackup() {
			options = append(options, "--backup", backupDir)
		}
		w.Commands = []string{command("undo", options...), shell.Command("zankv-repair", "apply", plan)}
	}
	return w
}

// Advice is the short form of Text, for a command's last lines.
func (w *Way) Advice() string {
	if w.Commands == nil {
		return fmt.Sprintf("namespace %s has no way back: wait for the source, restore a backup, or keep its keys "+
			"with `%s`", w.Namespace, w.Accept)
	}
	backup := ""
	if w.needsBackup() {
		backup = ", where " + backupDir + " has a backup of this cluster"
	}
	return fmt.Sprintf("take the full sync back with `%s`%s; or keep the keys with `%s`",
		strings.Join(w.Commands, " && "), backup, w.Accept)
}

func (w *Way) began() time.Time {
	return slices.MinFunc(w.Partitions, func(a, b Partition) int { return a.Began.Compare(b.Began) }).Began
}

func (w *Way) needsBackup() bool {
	return slices.ContainsFunc(w.Partitions, func(p Partition) bool { return p.NeedsBackup })
}

// Text describes the ways of several namespaces, or returns "". others are the third clusters.
func Text(all []*Way, others []string, now time.Time) (text string) {
	for _, w := range all {
		text += w.Text(now)
	}
	if text != "" && len(others) > 0 {
		text += fmt.Sprintf("If %s has newer data, fail over there instead. Otherwise links from here to there wait "+
			"for failback, and then carry the earlier values.\n", strings.Join(others, ", "))
	}
	return text
}

// Text returns lines for people. Commands are indented.
func (w *Way) Text(now time.Time) string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	say("Namespace %s is inconsistent, because a full sync has replaced only some of its keys:", w.Namespace)
	for _, p := range w.Partitions {
		if p.NoWayBack != "" {
			say("  %s has no way back from the sync of %s: %s", p.Name, p.Source, term.Plain(p.NoWayBack))
			continue
		}
		if p.Finished {
			p.Name += ", which has finished its part,"
		}
		say("  %s can return to the writes of %s up to %s, %s ago", p.Name, p.Source, p.ReturnsTo.Format(time.RFC3339),
			term.Seconds(max(now.Sub(p.ReturnsTo).Seconds(), 0)))
	}
	if w.Commands != nil {
		say("To return to that last consistent state, run this before clients write. The cluster may be closed:")
		say("     %s", strings.Join(w.Commands, "\n     "))
	}
	if w.needsBackup() {
		say("The log has dropped the earlier values. So there is no way back unless %s has a backup of this cluster "+
			"from before %s, which its archive or the log continues.", backupDir, w.began().Format(time.RFC3339))
	}
	say("To keep the keys as they are:")
	say("     %s", w.Accept)
	return b.String()
}
