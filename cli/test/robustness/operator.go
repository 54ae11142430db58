package robustness

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/test/processes"
)

// Operator runs zankv-cdc as a person or a script does, with a process for each command.
type Operator struct {
	Binary string
	Nodes  []string // gRPC addresses
}

// Run runs a command to its end. It returns an error if the command can't be run or doesn't end in
// time. A nonzero exit code is no error.
func (o *Operator) Run(ctx context.Context, args ...string) (*processes.Outcome, error) {
	return processes.Run(ctx, o.Binary, args...)
}

// Ask runs a command on the cluster with --json, which must succeed, and decodes its output into a
// value. nil ignores the output.
func (o *Operator) Ask(ctx context.Context, into any, args ...string) error {
	done, err := o.Run(ctx, append(args, "--nodes", strings.Join(o.Nodes, ","), "--json")...)
	if err == nil {
		err = done.Err()
	}
	if err != nil || into == nil {
		return err
	}
	if err := json.Unmarshal([]byte(done.Stdout), into); err != nil {
		return fmt.Errorf("robustness: zankv-cdc %s: %w: %s", strings.Join(args, " "), err, done.Stdout)
	}
	return nil
}

// Create defines a changefeed of a namespace.
func (o *Operator) Create(ctx context.Context, id, namespace, sink string, more ...string) (f Feed, err error) {
	err = o.Ask(ctx, &f, append([]string{"changefeed", "create", "-c", id, "--namespace", namespace, "--sink-uri", sink}, more...)...)
	return f, err
}

// Query returns a changefeed.
func (o *Operator) Query(ctx context.Context, id string) (f Feed, err error) {
	err = o.Ask(ctx, &f, "changefeed", "query", "-c", id)
	return f, err
}

// Verify runs zankv-cdc verify on a source. Any exit code but 0 is an error.
func (o *Operator) Verify(ctx context.Context, source string, more ...string) (string, error) {
	done, err := o.Run(ctx, append(append([]string{"verify"}, more...), source)...)
	if err != nil {
		return "", err
	}
	return done.Stdout, done.Err()
}

// Feed is a changefeed as --json shows it. Scripts read this output, so the names are a contract.
type Feed struct {
	ID         string              `json:"id"`
	State      changefeed.State    `json:"state"`
	Trouble    *changefeed.Trouble `json:"trouble"`
	Spec       changefeed.Spec     `json:"spec"`
	Partitions []FeedPartition     `json:"partitions"`
	Totals     struct {
		LagEntries uint64 `json:"lag_entries"`
		LagBytes   uint64 `json:"lag_bytes"`
		Owned      int    `json:"owned"`
	} `json:"totals"`
}

// FeedPartition is one partition of a changefeed.
type FeedPartition struct {
	Partition int                 `json:"partition"`
	State     changefeed.State    `json:"state"`
	Trouble   *changefeed.Trouble `json:"trouble"`
	Owner     string              `json:"owner"`
	Position  event.Position      `json:"position"`
	Chain     event.Chain         `json:"chain"`
	Time      int64               `json:"time"`
	Epoch     uint64              `json:"epoch"`
	Figures   changefeed.Figures  `json:"figures"`
}

// Owners returns the processes that run the changefeed, by partition. "" means no owner.
func (f *Feed) Owners() []string {
	owners := make([]string, len(f.Partitions))
	for i, p := range f.Partitions {
		owners[i] = p.Owner
	}
	return owners
}
