package report

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/term"
)

// Library is a library of functions, or an index, that the surviving cluster has.
type Library struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Time is when this version was loaded; "" if an earlier release stored it.
	Time string `json:"time,omitempty"`
}

// assess adds to a report what To is known to lack, and what nobody could look at.
func (f *Failover) assess(ctx context.Context, report *Report) error {
	var never []string
	for _, ns := range report.Unreplicated {
		lacks, err := f.lacks(ctx, ns)
		if err != nil {
			return err
		}
		if lacks {
			never = append(never, ns)
		}
	}
	if len(never) > 0 {
		report.Missing = append(report.Missing, "all writes to "+strings.Join(never, ", "))
	}
	if report.Incomplete {
		report.Missing = append(report.Missing, "the rest of a full sync")
	}
	if report.takenBack {
		report.Missing = append(report.Missing, "the writes of the full sync that was taken back")
	}
	for _, have := range report.Have {
		for _, p := range have.Places {
			if len(p.CutKey) > 0 {
				report.Missing = append(report.Missing,
					fmt.Sprintf("a part of key %q in %s, which the full sync has cut", p.CutKey, have.Namespace))
			}
		}
	}
	for _, ns := range report.namespaces {
		if err := f.reportLibraries(ctx, report, ns); err != nil {
			return err
		}
	}
	report.Lacks, report.Missing = f.Lacks, append(report.Missing, f.Missing...)
	report.Unchecked = slices.Concat([]string{"writes after the positions in the report"}, f.Unchecked,
		report.Unchecked)
	if err := f.reportTopics(ctx, report); err != nil {
		return err
	}
	if len(report.Others) > 0 {
		report.Unchecked = append(report.Unchecked, "the contents of "+strings.Join(report.Others, ", "))
	}
	if f.Answering == nil {
		report.Unchecked = append(report.Unchecked, "namespaces and databases that only "+report.From+" has")
	}
	if f.Answering == nil || f.Leaderless {
		report.Unchecked = append(report.Unchecked, "changes of function libraries that never arrived, and of indexes",
			"changes of users, settings and changefeeds that no link reported")
	}
	return nil
}

// lacks reports whether a namespace that never got anything from From should have. One that isn't
// switched may be To's own, or come from a third cluster.
func (f *Failover) lacks(ctx context.Context, namespace string) (bool, error) {
	if f.Answering != nil || slices.Contains(f.Namespaces, namespace) || slices.Contains(f.Asked, namespace) {
		return true, nil
	}
	places, err := f.To.Places(ctx, namespace)
	if err != nil {
		return false, err
	}
	roles, err := links.RolesOf(ctx, f.To.Cluster, namespace)
	return err == nil && roles.Closed() && len(links.Senders(places, namespace)) == 0, err
}

// reportLibraries adds the libraries of a namespace to a report. A change is missing if only some
// of To's partitions have it, or if From answers and has it.
func (f *Failover) reportLibraries(ctx context.Context, report *Report, namespace string) error {
	to, err := contents.Open(ctx, f.To.Cluster, namespace)
	if err != nil {
		return err
	}
	all, err := contents.LibrariesOf(ctx, to)
	if err != nil {
		return err
	}
	latest := library.Join(all.Partitions...)
	for _, name := range latest.Names() {
		v := latest[name]
		if index, ok := library.IndexOf(name); ok && v.Exists() {
			report.Indexes = append(report.Indexes, Library{namespace, index, term.Time(v.Time)})
		} else if v.Exists() && v.Dated() {
			report.Libraries = append(report.Libraries, Library{namespace, name, term.Time(v.Time)})
		} else if v.Exists() {
			report.Libraries = append(report.Libraries, Library{Namespace: namespace, Name: name})
		}
	}
	lacking := library.Differing(all.Partitions...)
	if slices.Contains(f.Answering.GetNamespaces(), namespace) && !f.Leaderless {
		var differing []diff.Library
		from, err := contents.Open(ctx, f.From.Cluster, namespace)
		if err == nil {
			differing, err = diff.Libraries(ctx, from, to, 0)
		}
		if err != nil { // a cluster that is dying must not stop the failover
			report.Unchecked = append(report.Unchecked,
				fmt.Sprintf("the function libraries and indexes of %s in %s (%v)", namespace, report.From, err))
		}
		for _, l := range differing {
			if l.Unreplicated() && !slices.Contains(lacking, l.Name) {
				lacking = append(lacking, l.Name)
			}
		}
	}
	if len(lacking) > 0 {
		report.Missing = append(report.Missing,
			fmt.Sprintf("the last change of %s in %s", libraries.Named(lacking), namespace))
	}
	return nil
}

// verdict writes the libraries, what is missing, and what wasn't checked.
func (report *Report) verdict(b *bytes.Buffer) {
	if len(report.Libraries) == 0 {
		fmt.Fprintf(b, "\n%s has no function libraries.\n", report.To)
	} else {
		fmt.Fprintf(b, "\n%s has these function libraries. The positions above don't cover them:\n\n", report.To)
		t := term.NewTable("NAMESPACE", "LIBRARY", "LOADED AT")
		for _, l := range report.Libraries {
			t.Row(l.Namespace, l.Name, l.Time)
		}
		_, _ = t.WriteTo(b) // writing to memory can't fail
	}
	if len(report.Indexes) > 0 {
		fmt.Fprintf(b, "\n%s has these indexes. The positions above don't cover their definitions:\n\n", report.To)
		t := term.NewTable("NAMESPACE", "INDEX", "CREATED AT")
		for _, l := range report.Indexes {
			t.Row(l.Namespace, l.Name, l.Time)
		}
		_, _ = t.WriteTo(b) // writing to memory can't fail
	}
	list := func(title string, items []string) {
		if len(items) > 0 {
			fmt.Fprintf(b, "\n%s:\n\n  %s\n", title, strings.Join(items, "\n  "))
		}
	}
	list("Known to be missing in "+report.To, report.Missing)
	for _, l := range report.Lacks {
		var all []string
		for _, d := range l.Differences {
			all = append(all, term.Plain(d.String()))
		}
		list(fmt.Sprintf("Namespace %s in %s differs from %s", l.Namespace, l.To, l.From), all)
	}
	list("Not checked", report.Unchecked)
}
