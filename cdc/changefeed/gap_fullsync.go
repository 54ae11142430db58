package changefeed

import "strings"

const whyFullSync = "a full sync has copied keys from "

// WhyFullSync returns the Gap.Why for the changes of a cluster that a full sync has replaced by their result.
func WhyFullSync(source string) string { return whyFullSync + source }

// ofFullSync reports whether the sync's keys follow the gap, in place of a snapshot.
func (g *Gap) ofFullSync() bool { return strings.HasPrefix(g.Why, whyFullSync) }
