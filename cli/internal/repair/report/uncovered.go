package report

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// uncovered adds to a report the databases and namespaces of which To has nothing from From. Only
// From knows all of them, and it is asked if the failover was forced while it answered.
func (f *Failover) uncovered(report *Report, to *replaypb.TopologyResponse) {
	top := cmp.Or(f.Answering, to)
	names := report.namespaces
	if len(f.Asked) == 0 {
		names = top.Namespaces
	}
	for _, ns := range links.WithDatabases(top, slices.Concat(names, f.Asked)) {
		came := slices.ContainsFunc(report.Have, func(h Have) bool { return h.Namespace == ns }) ||
			slices.ContainsFunc(report.Relayed, func(h Relayed) bool { return h.Namespace == ns })
		if !came && slices.Contains(top.Namespaces, ns) {
			report.Unreplicated = append(report.Unreplicated, ns)
		}
	}
	if f.Answering != nil {
		return
	}
	report.Unknown = map[string][]int{}
	for _, ns := range report.namespaces {
		for number := 1; number < database.Count && clusterclient.DatabaseOf(to, ns).Number == 0; number++ {
			if !slices.Contains(to.Namespaces, database.Name(ns, number)) {
				report.Unknown[ns] = append(report.Unknown[ns], number)
			}
		}
	}
}

// gaps writes what the positions of the report don't cover.
func (report *Report) gaps(b *bytes.Buffer) {
	if len(report.Unreplicated) > 0 {
		fmt.Fprintf(b, "\n%s.\n", report.NeverReached())
	}
	if len(report.Unknown) == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s couldn't be asked. If it has namespaces that %s lacks, or uses one of these databases, "+
		"none of their keys arrived:\n\n", report.From, report.To)
	for _, ns := range slices.Sorted(maps.Keys(report.Unknown)) {
		fmt.Fprintf(b, "  %s: %s\n", ns, strings.Trim(fmt.Sprint(report.Unknown[ns]), "[]"))
	}
}

// NeverReached describes Unreplicated.
func (report *Report) NeverReached() string {
	return fmt.Sprintf("No write of %s to these namespaces and databases ever reached %s: %s",
		report.From, report.To, strings.Join(report.Unreplicated, ", "))
}
