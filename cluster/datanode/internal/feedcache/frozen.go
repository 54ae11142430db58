package feedcache

import (
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// doubted returns v, or for a frozen view a copy in which every partition that seems to run has a warning.
// Its owner has lost its claim within seconds, unless only this node is cut off from the registry.
func doubted(v *changefeed.View, now time.Time) *changefeed.View {
	if !v.Frozen {
		return v
	}
	trouble := &changefeed.Trouble{
		Stage: changefeed.StageOwner, Code: changefeed.CodeRegistry, Since: now.UnixNano(),
		Reason: "the node that was asked can't reach etcd, and changefeeds don't run without it",
		Action: "start etcd, or repair the connection to it",
	}
	shown := *v
	shown.Feeds = make(map[string]*changefeed.Feed, len(v.Feeds))
	for id, f := range v.Feeds {
		one := &changefeed.Feed{Spec: f.Spec, Progress: maps.Clone(f.Progress), Owners: maps.Clone(f.Owners)}
		for n := range f.Owners {
			switch p, begun := f.Progress[n]; {
			case !begun:
				delete(one.Owners, n)
			case p.State != changefeed.Failed && p.State != changefeed.Finished:
				p.State, p.Trouble = changefeed.Warning, trouble
				one.Progress[n] = p
			}
		}
		shown.Feeds[id] = one
	}
	return &shown
}
