package feedcache

import (
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
)

// fileName is the file in the data directory. Only the node's user may read it: definitions have secrets.
const fileName = "changefeeds.json"

// savedFeed is the value of a changefeed's id in the file. A removed changefeed has only its time.
type savedFeed struct {
	Changed  int64                          `json:"changed"`
	Spec     *changefeed.Spec               `json:"definition,omitempty"`
	Progress map[uint32]changefeed.Progress `json:"progress,omitempty"`
}

type file struct {
	dir    string
	logger *slog.Logger
}

// load returns an empty view if the file is missing or damaged. etcd and the other nodes have its content too.
func (f file) load() *changefeed.View {
	v := &changefeed.View{Feeds: map[string]*changefeed.Feed{}, Changed: map[string]int64{}}
	var all map[string]savedFeed
	text, err := datadir.Read(f.dir, fileName)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			f.logger.Warn("the saved changefeeds are unreadable: the node takes those of etcd", "err", err)
		}
		return v
	}
	for id, one := range all {
		if v.Changed[id] = one.Changed; one.Spec != nil {
			v.Feeds[id] = &changefeed.Feed{Spec: *one.Spec, Progress: one.Progress}
		}
	}
	return v
}

// save reports whether it has written the view.
func (f file) save(v *changefeed.View) bool {
	all := make(map[string]savedFeed, len(v.Changed))
	for id, at := range v.Changed {
		all[id] = savedFeed{Changed: at}
		if one := v.Feeds[id]; one != nil {
			all[id] = savedFeed{at, &one.Spec, one.Progress}
		}
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = datadir.WriteSealed(f.dir, fileName, string(text))
	}
	if err != nil {
		f.logger.Error("the changefeeds can't be saved: this node can't bring them back if etcd loses them", "err", err)
	}
	return err == nil
}

// mustSave reports whether v has a change that can't wait for the next regular save. A partition that began
// at "latest" would skip changes without its first checkpoint, and so would one whose checkpoint was set back by hand.
func mustSave(saved, v *changefeed.View) bool {
	for id, f := range v.Feeds {
		was := saved.Feeds[id]
		if was == nil || was == f {
			continue
		}
		for n, p := range f.Progress {
			if old := was.Progress[n]; begun(&p) != begun(&old) || p.Forced && p.Updated != old.Updated {
				return true
			}
		}
	}
	return !maps.Equal(saved.Changed, v.Changed)
}
