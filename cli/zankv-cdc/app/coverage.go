package app

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
)

// coverage finds out which changefeeds carry the further databases of namespaces. It asks once for
// each namespace.
type coverage struct {
	c         *cli.Context
	service   *admin.Client
	databases map[string][]string
	// others are the changefeeds of all databases that were asked for.
	others []feeds.Status
}

func newCoverage(c *cli.Context, service *admin.Client) *coverage {
	return &coverage{c: c, service: service, databases: map[string][]string{}}
}

// of returns the further databases of a changefeed's namespace.
func (v *coverage) of(ctx context.Context, s *feeds.Status) (all []feeds.Database, err error) {
	if _, known := v.databases[s.Spec.Namespace]; !known {
		if err := v.ask(ctx, s.Spec.Namespace); err != nil {
			return nil, fmt.Errorf("changefeed %s: looking for databases: %w", s.Spec.ID, err)
		}
	}
	for _, name := range v.databases[s.Spec.Namespace] {
		all = append(all, feeds.DatabaseOf(s, name, v.others, time.Now()))
	}
	return all, nil
}

func (v *coverage) ask(ctx context.Context, namespace string) error {
	ctx, cancel := within(ctx)
	defer cancel()
	nodes, err := addresses(v.c)
	if err != nil {
		return err
	}
	cluster := client.Dial(nodes)
	defer cluster.Close()
	further, err := cluster.FurtherDatabases(ctx, namespace)
	if err != nil {
		return err
	}
	var names []string
	for _, d := range further {
		all, err := v.service.List(ctx, d.Name)
		if err != nil {
			return err
		}
		names, v.others = append(names, d.Name), append(v.others, all...)
	}
	v.databases[namespace] = names
	return nil
}

// afterChange is of for a changefeed that was just defined. A failure is only a warning, because
// the exit code says whether the change was made.
func (v *coverage) afterChange(ctx context.Context, s *feeds.Status) []feeds.Database {
	all, err := v.of(ctx, s)
	if err != nil {
		fmt.Fprintf(v.c.App.ErrWriter, "warning: %v\n", err)
	}
	return all
}
