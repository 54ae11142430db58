package report

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/wayback"
	"github.com/zankv/zankv/cli/internal/term"
)

// Write writes path.json and path.txt. commands completes the commands in the text, and may be nil.
func (report *Report) Write(path string, commands func(string) string) error {
	text := report.text()
	if commands != nil {
		text = commands(text)
	}
	b, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		return err
	}
	return errors.Join(durable.ReplacePrivate(path+".json", ".next", durable.Content(append(b, '\n'))),
		durable.ReplacePrivate(path+".txt", ".next", durable.Content([]byte(text))))
}

func (report *Report) text() string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "Failover from %s to %s, %s\n\n", report.From, report.To, report.At)
	fmt.Fprintf(&b, "%s has all writes that were made in these partitions of %s up to %s, and each log up to these "+
		"positions:\n\n", report.To, report.From, report.Until)
	t := term.NewTable("PARTITION OF "+report.From, "UP TO", "TIME", "IN "+report.To)
	for _, h := range report.Have {
		var at []string
		for _, p := range h.Places {
			at = append(at, fmt.Sprintf("%s-%d: %s%s", h.Namespace, p.Partition, p.Position, part(&p)))
		}
		t.Row(fmt.Sprintf("%s-%d", h.Namespace, h.Partition), h.From, h.Time, strings.Join(at, ", "))
	}
	_, _ = t.WriteTo(&b) // writing to memory can't fail
	report.gaps(&b)
	report.verdict(&b)
	if text := wayback.Text(report.WaysBack, report.Others, time.Now()); text != "" {
		b.WriteString("\n" + text)
	}
	fmt.Fprintf(&b, "\nThe partitions of %s were at these positions when it was opened to clients:\n\n", report.To)
	t = term.NewTable("PARTITION OF "+report.To, "LAST EVENT", "APPLIED", "OPENED AT")
	for _, o := range report.Own {
		opened := term.None
		if at := report.Opened[o.Namespace]; int(o.Partition) < len(at) {
			opened = at[o.Partition]
		}
		t.Row(fmt.Sprintf("%s-%d", o.Namespace, o.Partition), o.LastEvent, o.Applied, opened)
	}
	_, _ = t.WriteTo(&b)
	report.survivors(&b)
	report.advice(&b)
	return b.String()
}

// part describes a checkpoint within an event, or a full sync.
func part(p *Checkpoint) string {
	switch {
	case p.Base != "":
		return fmt.Sprintf(" (a full sync at %s was under way, up to key %q)", p.Base, p.Through)
	case p.Done != math.MaxUint32 && p.Position != (event.Position{}).String():
		return fmt.Sprintf(".%d", p.Done)
	}
	return ""
}

// advice writes the commands with which the dead cluster joins in again.
func (report *Report) advice(b *bytes.Buffer) {
	from, to := NodesOf(report.From, report.fromNodes), NodesOf(report.To, report.toNodes)
	all := strings.Join(report.namespaces, ",")
	say := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	say("\nWhen %s is back, one command saves its unsent writes, repairs both clusters and switches back:\n",
		report.From)
	say("     zankv-repair failback --from %s --to %s --namespace %s", to, from, all+report.switchOptions)
	if report.takenBack {
		say("\nThe nodes of %s hold its links until then, because it has taken back a full sync. failback asks for "+
			"--export-only, and saves the later writes of %s, which no single step does.", report.To, report.From)
		return
	}
	say("\nThese are its single steps:\n")
	say("1. Keep its clients out, before its network is open to them. POST /synceronly?enable=true on one of its nodes does the same:")
	say("     zankv-repair close --nodes %s --namespace %s", from, all)
	say("2. List the writes that it acknowledged and %s never received:", report.To)
	for _, ns := range report.namespaces {
		say("     zankv-repair loss --nodes %s --survivor %s --namespace %s", from, to, ns)
	}
	say("   Save them, in case %s dies again:", report.From)
	for _, ns := range report.namespaces {
		say("     zankv-repair export unsent-%s.jsonl --nodes %s --survivor %s --namespace %[1]s", ns, from, to)
	}
	say("3. Start syncers in both directions, unless they are running:")
	say("     zankv-cdc sync --source %s --target %s --namespace %s", from, to, all+report.linkOptions)
	say("     zankv-cdc sync --source %s --target %s --namespace %s", to, from, all+report.linkOptions)
	if len(report.Topics) > 0 {
		say("   Without a route between the clusters, run a producer and a consumer for each direction instead.")
	}
	if len(links.Homes(nil, slices.Concat(report.namespaces, report.Unreplicated))) > len(report.namespaces) {
		say("   Other namespaces never arrived, as listed above. Create them in %s, add them to --namespace, "+
			"and repeat steps 1 and 4 for them.", report.To)
	}
	for _, id := range report.paused {
		say("     zankv-cdc changefeed resume --nodes %s -c %s", to, id)
	}
	say("4. When both have caught up, find the keys that were changed in both, and repair them:")
	say("     zankv-repair status --clusters %s,%s", from, to)
	for _, ns := range report.namespaces {
		say("     zankv-repair diff --a %s --b %s --namespace %s --since last-switch --plan %[3]s.plan", from, to, ns)
		say("     zankv-repair apply %s.plan", ns)
	}
	say("   Check that nothing differs:")
	for _, ns := range report.namespaces {
		say("     zankv-repair diff --a %s --b %s --namespace %s", from, to, ns)
	}
	say("   If status still counts diverged keys, their contents are equal. Resolve them:")
	for _, ns := range report.namespaces {
		say("     zankv-repair conflicts apply --all --prefer newest --nodes %s --other %s --namespace %s", to, from,
			ns)
		say("     zankv-repair conflicts apply --all --prefer newest --nodes %s --other %s --namespace %s", from, to,
			ns)
	}
	say("5. Switch back, if you want to:")
	say("     zankv-repair switchover --from %s --to %s --namespace %s", to, from, all+report.switchOptions)
}

// NodesOf returns the addresses of a cluster's nodes, or a placeholder if they aren't known.
func NodesOf(cluster, nodes string) string {
	return shell.Word(cmp.Or(nodes, "NODE-OF-"+cluster+":12382"))
}

// Read reads path.json.
func Read(path string) (*Report, error) {
	b, err := os.ReadFile(path + ".json")
	if err != nil {
		return nil, err
	}
	report := new(Report)
	return report, json.Unmarshal(b, report)
}
