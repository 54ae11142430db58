package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/peer/profile"
)

const (
	// codeLacks means that a linked cluster lacks users, settings, changefeeds or groups.
	codeLacks changefeed.Code = "application-incomplete"
	// codeUncompared means that these couldn't be read.
	codeUncompared changefeed.Code = "application-unread"

	// codeImmovable means that a linked cluster can't continue a Kafka topic, because it has other partitions.
	codeImmovable changefeed.Code = "topic-immovable"
	// carriedWithin is how long a link with --settings may take for a change.
	carriedWithin = 30 * time.Second
)

// lacks returns findings about what this cluster lacks of its sources, and what its direct targets lack.
func (l namespaceLinks) lacks(ctx context.Context, c *client.Cluster, dialTarget func([]string) *client.Cluster,
	now time.Time,
) (found []Finding) {
	if clusterclient.DatabaseOf(l.top, l.namespace).Number != 0 || len(l.places) == 0 || !l.places[0].Replicates {
		return nil
	}
	own, noted, err := l.readProfile(ctx, c)
	if err != nil {
		return l.uncompared(l.top.Cluster, err)
	}
	for _, id := range slices.Sorted(maps.Keys(noted)) {
		found = append(found, l.compare(noted[id], own, noted[id], now)...)
		found = append(found, l.immovable(noted[id], own)...)
	}
	for _, peer := range l.places[0].Peers {
		spec, nodes := l.feedTo(peer.Cluster)
		if spec == nil || dialTarget == nil {
			continue
		}
		target := dialTarget(clusterclient.Split(nodes))
		theirs, noted, err := l.readProfile(ctx, target)
		target.Close()
		if err != nil {
			if !direct.Entrusted(ctx, target.Nodes()) {
				err = fmt.Errorf("%w (%s)", err, direct.EntrustAdvice)
			}
			found = append(found, l.uncompared(peer.Cluster, err)...)
		} else {
			found = append(found, l.compare(own, theirs, noted[own.Cluster], now)...)
			found = append(found, l.immovable(own, theirs)...)
		}
	}
	return found
}

func (l namespaceLinks) readProfile(ctx context.Context, c *client.Cluster,
) (own *profile.Profile, noted map[string]*profile.Profile, err error) {
	ctx, cancel := context.WithTimeout(ctx, linksWithin)
	defer cancel()
	return c.Profile(l.namespace).Whole(ctx)
}

// nodeOf returns a gRPC address of this cluster or a linked one, or else a placeholder.
func (l namespaceLinks) nodeOf(cluster string) string {
	if own := clusterclient.Serving(l.top); cluster == l.top.Cluster && len(own) > 0 {
		return own[0].Grpc
	}
	_, nodes := l.feedTo(cluster)
	first, _, _ := strings.Cut(nodes, ",")
	return cmp.Or(first, "NODE-OF-"+cluster+":12382")
}

func (l namespaceLinks) uncompared(cluster string, err error) []Finding {
	both := slices.Compact([]string{l.nodeOf(l.top.Cluster), l.nodeOf(cluster)})
	action := "run zankv-repair status --clusters " + shell.Word(strings.Join(both, ",")) +
		" where both clusters can be reached"
	if errors.Is(err, profile.ErrOlder) {
		action = "upgrade " + cluster
	}
	return []Finding{{
		Namespace: l.namespace, Stage: stageCluster, Code: codeUncompared, Note: true, Action: action,
		Reason: fmt.Sprintf("the users, settings and changefeeds of %s weren't compared: %v", cluster, err),
	}}
}

// compare returns a note for a difference. It is a problem if the link should have ended it by now.
func (l namespaceLinks) compare(from, to, noted *profile.Profile, now time.Time) []Finding {
	lack := profile.Compare(l.namespace, from, to, noted).Without(func(d profile.Difference) bool {
		return d.Kind == profile.KindChangefeed && from.Changefeed(d.Name).Takeover != nil // a switch has moved it
	})
	if lack == nil {
		return nil
	}
	for _, id := range []string{from.Cluster, to.Cluster} {
		lack.Action = remedy.Cluster{Nodes: l.nodeOf(id)}.CompleteIn(id, lack.Action)
	}
	changed := max(from.Changed(), to.Changed())
	if noted != nil {
		changed = max(changed, noted.Noted)
	}
	return []Finding{{
		Namespace: l.namespace, Stage: stageCluster, Code: codeLacks, State: changefeed.Warning,
		Note:   lack.Undelivered() == nil || now.Sub(time.UnixMilli(changed)) < carriedWithin,
		Reason: lack.String(), Action: lack.Action,
	}}
}

// immovable returns a note for each Kafka topic that a switch would leave behind, because the partitions differ.
func (l namespaceLinks) immovable(from, to *profile.Profile) (found []Finding) {
	for _, spec := range from.Changefeeds {
		if !from.SamePartitions(to) && spec.Immovable() == "" && to.Changefeed(spec.ID) == nil {
			found = append(found, Finding{
				Namespace: l.namespace, Stage: stageCluster, Code: codeImmovable, State: changefeed.Warning, Note: true,
				Reason: fmt.Sprintf("%s can't continue changefeed %s after a switch", to.Cluster, spec.ID),
				Action: succession.Unequal(from, to),
			})
		}
	}
	return found
}
