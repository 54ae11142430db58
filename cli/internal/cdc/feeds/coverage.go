package feeds

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/client"
)

// AnswerWithin bounds a call to the changefeed service. Pausing takes the longest, because it waits for
// the workers.
const AnswerWithin = 30 * time.Second

// Coverage finds out which changefeeds carry the further databases of namespaces. It asks once for
// each namespace.
type Coverage struct {
	Cluster *client.Cluster
	Service *admin.Client
	// Others are the changefeeds of all databases that were asked for.
	Others    []Status
	databases map[string][]string
}

// Of returns the further databases of a changefeed's namespace.
func (v *Coverage) Of(ctx context.Context, s *Status) (all []Database, err error) {
	if _, known := v.databases[s.Spec.Namespace]; !known {
		if err := v.ask(ctx, s.Spec.Namespace); err != nil {
			return nil, fmt.Errorf("changefeed %s: looking for databases: %w", s.Spec.ID, err)
		}
	}
	for _, name := range v.databases[s.Spec.Namespace] {
		all = append(all, DatabaseOf(s, name, v.Others, time.Now()))
	}
	return all, nil
}

func (v *Coverage) ask(ctx context.Context, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, AnswerWithin)
	defer cancel()
	further, err := v.Cluster.FurtherDatabases(ctx, namespace)
	if err != nil {
		return err
	}
	var names []string
	for _, d := range further {
		all, err := v.Service.List(ctx, d.Name)
		if err != nil {
			return err
		}
		names, v.Others = append(names, d.Name), append(v.Others, all...)
	}
	if v.databases == nil {
		v.databases = map[string][]string{}
	}
	v.databases[namespace] = names
	return nil
}
