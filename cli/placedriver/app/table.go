package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
)

func tableCommand() *cli.Command {
	return &cli.Command{
		Name: "table", Usage: "delete keys of a table",
		Subcommands: []*cli.Command{
			command("delete-range", "NAMESPACE/TABLE", "delete a range of a table's keys, in all databases", deleteRange,
				&cli.StringFlag{Name: "prefix", Usage: "the keys that begin with `TEXT` after the table and its colon"},
				&cli.StringFlag{Name: "from", Usage: "the keys from `KEY` on, which is given without its table"},
				&cli.StringFlag{Name: "to", Usage: "the keys before `KEY`, which is given without its table"},
				&cli.BoolFlag{Name: "all", Usage: "the whole table"},
				program.DatabasesFlag(),
				&cli.BoolFlag{Name: "dry-run", Usage: "only count the keys"},
				&cli.StringFlag{Name: "yes", Usage: "repeat the `NAMESPACE/TABLE` to skip the confirmation"}),
		},
	}
}

// rangeOrder is a request to a data node's /kv/delrange.
type rangeOrder struct {
	nodeapi.RangeRequest
	path      string
	nodes     []string // HTTP addresses
	databases []int    // nil for all
}

// rangeAnswer is a line of the node's answer.
type rangeAnswer nodeapi.RangeReply

func deleteRange(c *cli.Context, d *drivers) error {
	name := c.Args().First()
	order, err := rangeOrderOf(c)
	if err != nil {
		return failure.Misuse(err)
	}
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	for _, node := range serving(h) {
		order.nodes = append(order.nodes, node.Address)
	}
	warning := ""
	// With several databases, counting finds a wrong number before anything is deleted.
	if order.DryRun = true; c.Bool("dry-run") || !c.IsSet("yes") || len(order.databases) > 1 {
		counted, err := order.run(c, d)
		if err != nil {
			return err
		}
		if c.Bool("dry-run") {
			return say(c, counted, "%s: %s would be deleted", name, counted.describe())
		}
		warning = fmt.Sprintf("%s: %s will be deleted, and only a backup brings them back.", name, counted.describe())
	}
	if err := program.ConfirmName(c, name, warning); err != nil {
		return err
	}
	order.DryRun = false
	deleted, err := order.run(c, d)
	if err != nil {
		return err
	}
	return say(c, deleted, "%s: deleted %s", name, deleted.describe())
}

// rangeOrderOf refuses empty values: a script's unset variable must not widen the range.
func rangeOrderOf(c *cli.Context) (*rangeOrder, error) {
	namespace, table, _ := strings.Cut(c.Args().First(), "/")
	if namespace == "" || table == "" {
		return nil, fmt.Errorf("got %.80q, want NAMESPACE/TABLE", c.Args().First())
	}
	for _, flag := range []string{"prefix", "from", "to"} {
		if c.IsSet(flag) && c.String(flag) == "" {
			return nil, fmt.Errorf("--%s is empty", flag)
		}
	}
	prefix, bounded, all := c.IsSet("prefix"), c.IsSet("from") || c.IsSet("to"), c.Bool("all")
	if prefix && bounded || all == (prefix || bounded) {
		return nil, errors.New("want either --prefix, or --from and --to or one of them, or --all")
	}
	o := new(rangeOrder)
	o.StartFrom, o.EndTo, o.DeleteAll = []byte(c.String("from")), []byte(c.String("to")), all
	if prefix {
		o.StartFrom = []byte(c.String("prefix"))
		o.EndTo = prefixEnd(c.String("prefix"))
	}
	o.path = "/kv/delrange/" + url.PathEscape(namespace) + "/" + url.PathEscape(table) + "?progress=true"
	var err error
	o.databases, err = program.Databases(c)
	return o, err
}

// prefixEnd returns the least key above all with a prefix, or nil for the end of the table.
func prefixEnd(prefix string) []byte {
	for n := len(prefix) - 1; n >= 0; n-- {
		if prefix[n] != 0xff {
			return append([]byte(prefix[:n]), prefix[n]+1)
		}
	}
	return nil
}

// run sends the order for each chosen database, and adds up the answers.
func (o *rangeOrder) run(c *cli.Context, d *drivers) (*rangeAnswer, error) {
	if o.databases == nil {
		return o.send(c, d)
	}
	sum := &rangeAnswer{Done: true, DryRun: o.DryRun, Databases: []nodeapi.RangeDatabase{}}
	for _, number := range o.databases {
		one := *o
		one.path += fmt.Sprint("&database=", number)
		a, err := one.send(c, d)
		if err != nil {
			return nil, err
		}
		sum.Keys, sum.Counted = sum.Keys+a.Keys, sum.Counted+a.Counted
		sum.Partitions, sum.PartitionsDone = sum.Partitions+a.Partitions, sum.PartitionsDone+a.PartitionsDone
		sum.Databases = append(sum.Databases, a.Databases...)
	}
	return sum, nil
}

// send gives the order to the first node that answers, and shows its progress.
func (o *rangeOrder) send(c *cli.Context, d *drivers) (*rangeAnswer, error) {
	var latest atomic.Pointer[rangeAnswer]
	latest.Store(&rangeAnswer{DryRun: o.DryRun})
	shown := term.ShowProgress(c.App.ErrWriter, func() string { return latest.Load().progress() })
	defer shown.End()
	reply, err := o.post(c.Context, d.http)
	if err != nil {
		return nil, failure.Interrupted(err)
	}
	defer reply.Body.Close()
	lines := json.NewDecoder(reply.Body)
	for {
		line := new(rangeAnswer)
		err := lines.Decode(line)
		switch {
		case err == nil && line.Done:
			return line, nil
		case err == nil && line.Message == "":
			latest.Store(line)
		case c.Context.Err() != nil:
			return nil, failure.Interrupted(c.Context.Err())
		default:
			return nil, rangeFailure(reply, line.Message, err)
		}
	}
}

func (o *rangeOrder) post(ctx context.Context, client *http.Client) (*http.Response, error) {
	body, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	api, req := nodeapi.Client{HTTP: client}, nodeapi.Request{Method: http.MethodPost, Target: o.path, Body: body}
	if password := os.Getenv(direct.PasswordEnv); password != "" {
		req.Login = url.UserPassword(os.Getenv(direct.UserEnv), password)
	}
	err = errors.New("none is live")
	for _, req.Address = range o.nodes {
		var reply *http.Response
		if reply, err = api.Stream(ctx, req); err == nil || ctx.Err() != nil {
			return reply, err
		}
		if op, ok := errors.AsType[*net.OpError](err); (!ok || op.Op != "dial") && !direct.Misdirected(err) {
			break // the node may have begun, so another one's count would be too low
		}
	}
	return nil, failure.New(failure.Unavailable, repeatRange, "no data node answers: %w", err)
}

const repeatRange = "repeat the command: it deletes what is left"

// rangeFailure explains an answer that ends without success. message is the node's, or "" if err has
// ended the answer.
func rangeFailure(reply *http.Response, message string, err error) error {
	node := reply.Request.URL.Host
	switch status := reply.StatusCode; {
	case status == http.StatusNotFound && message == "":
		return failure.New(failure.NotSupported, "upgrade all nodes first", "node %s can't delete ranges", node)
	case status == http.StatusUnauthorized:
		return failure.New(failure.Error, "give it in "+direct.PasswordEnv, "the namespace has a password")
	case status == http.StatusOK, status == http.StatusServiceUnavailable:
		message = cmp.Or(message, fmt.Sprint("its answer was interrupted: ", err))
		return failure.New(failure.Unavailable, repeatRange, "node %s: %s", node, message)
	}
	return explain(context.Background(), &refused{status: reply.StatusCode, Message: cmp.Or(message, reply.Status)})
}

// describe names the keys, and the databases if others than 0 have some.
func (a *rangeAnswer) describe() string {
	var each []string
	further := false
	for _, db := range a.Databases {
		if db.Keys > 0 {
			each = append(each, fmt.Sprintf("%d in database %d", db.Keys, db.Database))
			further = further || db.Database != 0
		}
	}
	if !further {
		return term.Count(a.Keys, "key")
	}
	return term.Count(a.Keys, "key") + " (" + strings.Join(each, ", ") + ")"
}

func (a *rangeAnswer) progress() string {
	text := fmt.Sprintf("%s deleted, %d more counted", term.Count(a.Keys, "key"), a.Counted)
	if a.DryRun {
		text = term.Count(a.Keys, "key") + " counted"
	}
	if a.Partitions > 0 {
		text += fmt.Sprintf(", %d of %d partitions done", a.PartitionsDone, a.Partitions)
	}
	return text
}
