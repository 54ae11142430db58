package report

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/replay/viakafka"
)

// Topic describes a Kafka topic through which the dead cluster sent its changes.
type Topic struct {
	Name string `json:"name"`
	// Unapplied describes its changes that the survivor lacks. Unread is why that isn't known.
	Unapplied []string `json:"unapplied,omitempty"`
	Unread    string   `json:"unread,omitempty"`
	// Stranded has its namespaces and databases of which the survivor has nothing, with the reasons.
	Stranded map[string]string `json:"stranded,omitempty"`

	URI string `json:"-"`
	// Namespaces are those that the failover is about, and LeftOut the others.
	Namespaces []*viakafka.Namespace `json:"-"`
	LeftOut    []string              `json:"-"`
}

// Compare sets Unapplied and Stranded. It asks only the link's target.
func (t *Topic) Compare(ctx context.Context, link links.Link) error {
	t.Unapplied, t.Stranded = nil, map[string]string{}
	for _, n := range t.Namespaces {
		lacks, err := links.Unapplied(ctx, link.To.Cluster, link.From.ID, n)
		if err != nil {
			return err
		}
		if len(lacks) == 0 {
			continue
		}
		switch places, err := links.PlacesIn(ctx, link.To.Cluster, n.Name); {
		case err != nil:
			return err
		case links.HasBegun(places, link.From.ID):
			t.Unapplied = append(t.Unapplied, lacks...)
		case !links.Receives(places, link.From.ID):
			t.Stranded[n.Name] = links.WhyStranded(n, link.To.ID, places)
		}
	}
	return nil
}

// Lacking describes the unapplied changes. to is the survivor's id.
func (t *Topic) Lacking(to string) string {
	some := strings.Join(t.Unapplied[:min(len(t.Unapplied), 3)], "; ")
	return fmt.Sprintf("topic %s holds changes that %s hasn't applied (%s)", t.Name, to, some)
}

// reportTopics adds the topics to a report.
func (f *Failover) reportTopics(ctx context.Context, report *Report) error {
	for _, t := range f.Topics {
		if err := t.Compare(ctx, f.Link); err != nil {
			return err
		}
		report.Topics = append(report.Topics, t)
		for _, ns := range slices.Sorted(maps.Keys(t.Stranded)) {
			report.Missing = append(report.Missing,
				fmt.Sprintf("%s, which topic %s lists (%s)", ns, t.Name, t.Stranded[ns]))
			if !slices.Contains(report.Unreplicated, ns) {
				report.Unreplicated = append(report.Unreplicated, ns)
			}
		}
		if len(t.LeftOut) > 0 {
			report.Unchecked = append(report.Unchecked,
				fmt.Sprintf("%s in topic %s, because of --namespace", strings.Join(t.LeftOut, ", "), t.Name))
		}
		if t.Unread != "" {
			report.Missing = append(report.Missing, "whatever still waits in Kafka, because "+t.Unread)
		} else if len(t.Unapplied) > 0 {
			report.Missing = append(report.Missing, t.Lacking(report.To))
		}
	}
	return nil
}
