package switchover

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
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
func (r *Run) assess(ctx context.Context, report *Report) error {
	var never []string
	for _, ns := range report.Unreplicated {
		lacks, err := r.lacks(ctx, ns)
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
	for _, ns := range report.namespaces {
		if err := r.reportLibraries(ctx, report, ns); err != nil {
			return err
		}
	}
	a := &r.state.Application
	report.Lacks, report.Missing = a.Lacks, append(report.Missing, a.missing()...)
	report.Unchecked = append([]string{"writes after the positions in the report"}, a.Unknown...)
	if err := r.reportTopics(ctx, report); err != nil {
		return err
	}
	if len(report.Others) > 0 {
		report.Unchecked = append(report.Unchecked, "the contents of "+strings.Join(report.Others, ", "))
	}
	if r.answering == nil {
		report.Unchecked = append(report.Unchecked, "namespaces and databases that only "+report.From+" has",
			"changes of function libraries that never arrived, and of indexes",
			"changes of users, settings and changefeeds that no link reported")
	}
	return nil
}

// lacks reports whether a namespace that never got anything from From should have. One that isn't
// switched may be To's own, or come from a third cluster.
func (r *Run) lacks(ctx context.Context, namespace string) (bool, error) {
	if r.answering != nil || r.state.lists(namespace) || slices.Contains(r.Namespaces, namespace) {
		return true, nil
	}
	places, err := r.To.Places(ctx, namespace)
	if err != nil {
		return false, err
	}
	roles, err := rolesOf(ctx, r.To, namespace)
	return err == nil && roles.Closed() && len(clustersOf(places, namespace)) == 0, err
}

// reportLibraries adds the libraries of a namespace to a report. A change is missing if only some
// of To's partitions have it, or if From answers and has it.
func (r *Run) reportLibraries(ctx context.Context, report *Report, namespace string) error {
	to, err := contents.Open(ctx, r.To, namespace)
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
	if slices.Contains(r.answering.GetNamespaces(), namespace) {
		from, err := contents.Open(ctx, r.From, namespace)
		if err != nil {
			return err
		}
		differing, err := diff.Libraries(ctx, from, to, 0)
		if err != nil {
			return err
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

// Missing returns the error of a failover whose survivor is known to lack data, or nil.
func (r *Run) Missing() error {
	if len(r.state.Missing) == 0 {
		return nil
	}
	to, lacks := r.state.To.Cluster, strings.Join(r.state.Missing, "; ")
	if r.state.Finished == "" {
		return failure.New(failure.Missing, "without --dry-run it is opened anyway",
			"%s lacks data of %s: %s", to, r.state.From.Cluster, lacks)
	}
	return failure.New(failure.Missing, "the failover is done; "+r.state.Report+".txt says how to get the data",
		"clients can write to %s, but it lacks data of %s: %s", to, r.state.From.Cluster, lacks)
}
