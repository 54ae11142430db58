//zankv:test system
package auth

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

func TestNodeConfirmsSettingsAfterAGrowth(t *testing.T) {
	changed := meta.Namespace{MagicCode: 1, Version: 5}
	growths := []meta.Growth{{MagicCode: changed.MagicCode}}
	for name, c := range map[string]struct {
		served meta.Namespace
		want   bool
	}{
		"the same":                   {changed, true},
		"grown":                      {meta.Namespace{MagicCode: 2, Version: 6, Growths: growths}, true},
		"grown, with older settings": {meta.Namespace{MagicCode: 2, Version: 4, Growths: growths}, false},
		"deleted and created again":  {meta.Namespace{MagicCode: 2, Version: 6}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			us := &Users{ID: 1, Table: replicas.NewTable()}
			us.Table.Put(&c.served)
			ctx, cancel := context.WithTimeout(t.Context(), usersWait)
			defer cancel()
			if got := us.applies(ctx, &meta.NodeView{Node: meta.Node{ID: us.ID}, Live: true}, &changed); got != c.want {
				t.Errorf("%s: got %t", name, got)
			}
		})
	}
}
