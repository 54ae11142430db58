package sentinel

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// version is that of the Redis whose Sentinel the replies follow.
const version = "7.2.0"

// request is a command that is being answered.
type request struct {
	*client
	ctx  context.Context //nolint:containedctx // a request ends with its command
	r    *command.Reply
	word string   // the command's name as it was sent
	name string   // its key in handlers
	args []string // those after the name and the subcommand
}

// handler answers a command with least to most arguments. Without answer, the command has subcommands.
type handler struct {
	least, most int
	answer      func(*request)
}

const many = maxCommand

// handlers holds the commands by name, and the subcommands as "name|subcommand".
var handlers map[string]handler

//nolint:gochecknoinits // COMMAND and HELP read the table that holds them
func init() {
	handlers = map[string]handler{
		"auth": {1, 2, (*request).auth}, "hello": {0, many, (*request).hello}, "ping": {0, 1, (*request).ping},
		"role": {0, 0, (*request).role}, "info": {0, many, (*request).info}, "quit": {0, many, (*request).quit},
		"subscribe": {1, many, (*request).subscribe}, "unsubscribe": {0, many, (*request).subscribe},
		"psubscribe": {1, many, (*request).subscribe}, "punsubscribe": {0, many, (*request).subscribe},
		"publish": {2, 2, refuse("ERR Only HELLO messages are accepted by Sentinel instances.")},

		"sentinel":                         {1, many, nil},
		"sentinel|get-master-addr-by-name": {1, 1, (*request).masterAddress},
		"sentinel|masters":                 {0, 0, (*request).masters},
		"sentinel|master":                  {1, 1, named((*request).master)},
		"sentinel|sentinels":               {1, 1, named((*request).sentinels)},
		"sentinel|replicas":                {1, 1, named(emptyArray)},
		"sentinel|slaves":                  {1, 1, named(emptyArray)},
		"sentinel|ckquorum":                {1, 1, named((*request).checkQuorum)},
		"sentinel|myid":                    {0, 0, (*request).myID},
		"sentinel|pending-scripts":         {0, 0, emptyArray},
		"sentinel|failover": {1, 1,
			refuse("ERR a person or a script decides on that: run zankv-repair switchover or failover")},
		"sentinel|help": {0, 0, (*request).help},

		"client":              {1, many, nil},
		"client|id":           {0, 0, func(q *request) { q.r.Int(q.id) }},
		"client|setname":      {1, 1, (*request).setName},
		"client|getname":      {0, 0, (*request).getName},
		"client|setinfo":      {2, 2, func(q *request) { q.r.OK() }},
		"client|info":         {0, 0, (*request).describeClient},
		"client|list":         {0, many, (*request).describeClient},
		"client|no-evict":     {1, 1, (*request).noEvict},
		"client|tracking":     {1, many, (*request).setTracking},
		"client|caching":      {1, 1, (*request).caching},
		"client|getredir":     {0, 0, func(q *request) { q.r.Int(q.redirection()) }},
		"client|trackinginfo": {0, 0, (*request).trackingInfo},
		"client|help":         {0, 0, (*request).help},

		"acl":        {1, many, nil},
		"acl|whoami": {0, 0, func(q *request) { q.r.BulkString(q.userName()) }},
		"acl|help":   {0, 0, (*request).help},

		"command":       {0, many, (*request).commandInfo},
		"command|info":  {0, many, (*request).commandInfo},
		"command|count": {0, 0, func(q *request) { q.r.Int(int64(len(commandNames()))) }},
		"command|list":  {0, 0, (*request).commandList},
		"command|docs":  {0, many, func(q *request) { q.r.Map(0) }},
		"command|help":  {0, 0, (*request).help},
	}
}

// answer appends the reply to a command.
func (c *client) answer(ctx context.Context, r *command.Reply, raw [][]byte) {
	q := &request{client: c, ctx: ctx, r: r, word: string(raw[0])}
	for _, arg := range raw[1:] {
		q.args = append(q.args, string(arg))
	}
	switch h, problem := q.lookUp(); {
	case problem != "":
		r.Error(problem)
	case len(q.args) < h.least || len(q.args) > h.most:
		r.Error("ERR wrong number of arguments for '" + q.name + "' command")
	case c.subscribed() && !c.resp3 && !strings.HasSuffix(q.name, "subscribe") && q.name != "ping" && q.name != "quit":
		r.Error("ERR Can't execute '" + q.name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET " +
			"are allowed in this context")
	default:
		h.answer(q)
	}
}

// lookUp finds the handler, sets the name, and takes a subcommand out of the arguments.
func (q *request) lookUp() (h handler, problem string) {
	q.name = strings.ToLower(q.word)
	h, known := handlers[q.name]
	if !known || strings.Contains(q.name, "|") {
		return h, fmt.Sprintf("ERR unknown command '%.40s': this is a Sentinel's port", q.word)
	}
	if _, container := handlers[q.name+"|help"]; !container || len(q.args) == 0 {
		return h, ""
	}
	sub := q.args[0]
	if h, known = handlers[q.name+"|"+strings.ToLower(sub)]; !known {
		return h, fmt.Sprintf("ERR unknown subcommand '%.40s'. Try %s HELP.", sub, strings.ToUpper(q.name))
	}
	q.name, q.args = q.name+"|"+strings.ToLower(sub), q.args[1:]
	return h, ""
}

func refuse(text string) func(*request) { return func(q *request) { q.r.Error(text) } }

func emptyArray(q *request) { q.r.Array(0) }

// namesWith returns the names in handlers that begin with a prefix, in order.
func namesWith(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(handlers)), func(name string) bool {
		return !strings.HasPrefix(name, prefix)
	})
}

// commandNames returns the commands without their subcommands.
func commandNames() []string {
	return slices.DeleteFunc(namesWith(""), func(name string) bool { return strings.Contains(name, "|") })
}

func (q *request) help() {
	names := namesWith(strings.TrimSuffix(q.name, "help"))
	q.r.Array(len(names))
	for _, name := range names {
		q.r.Status(strings.ToUpper(strings.Replace(name, "|", " ", 1)))
	}
}

func (q *request) commandList() {
	names := namesWith("")
	q.r.Array(len(names))
	bulks(q.r, names...)
}

// commandInfo describes commands by their names and arities. None has flags or keys.
func (q *request) commandInfo() {
	if len(q.args) == 0 {
		q.args = commandNames()
	}
	q.r.Array(len(q.args))
	for _, name := range q.args {
		h, known := handlers[strings.ToLower(name)]
		if !known {
			q.r.Null()
			continue
		}
		arity := int64(1 + strings.Count(name, "|") + h.least)
		if h.most > h.least {
			arity = -arity
		}
		q.r.Array(10)
		q.r.BulkString(strings.ToLower(name))
		q.r.Int(arity)
		q.r.Set(0)
		for range 3 { // the first key, the last one, and the step
			q.r.Int(0)
		}
		for range 4 { // categories, tips, key specifications and subcommands
			q.r.Set(0)
		}
	}
}

func bulks(r *command.Reply, texts ...string) {
	for _, text := range texts {
		r.BulkString(text)
	}
}
