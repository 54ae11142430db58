package command

import (
	"encoding/json"
	"time"

	"github.com/zankv/zankv/cluster/store/index"
)

// IndexView is the View of a leader that has confirmed a read, outside its own goroutine.
type IndexView interface {
	// Indexes returns the definitions, sorted by name.
	Indexes() []*index.Definition
	// Search returns the first hits of a query in the view's state, without bodies.
	Search(q *index.Query, share index.Share, now int64) (index.Answer, error)
	// IndexStatus describes an index, and counts about so many rows of it.
	IndexStatus(name string, rows, now int64) (index.Status, error)
	// PreloadHits is called before the content of each hit is read, in order.
	PreloadHits(i int, hits []index.Hit)
	// Elapsed returns the time since the evaluation began.
	Elapsed() time.Duration
}

// IndexDefiner is the View of a leader that evaluates a barrier.
type IndexDefiner interface {
	// DefineIndex logs a change, and returns the time of its version. That is 0 if it changes nothing.
	// If problem isn't empty, it is the error to reply.
	DefineIndex(c index.Change) (time int64, problem string, err error)
}

// The steps are what the front end asks of one partition about indexes. Clients can't call them. A
// step's arguments are indexStepName, its number in one byte, and what its function below describes.
const indexStepName = "ft.step"

// The numbers are sent to other nodes.
const (
	searchStep = 1
	statusStep = 2
	listStep   = 3
	defineStep = 4
)

var indexSteps = map[byte]*Spec{
	searchStep: indexRead("ft.search", -4, (*Context).searchIndex),
	statusStep: indexRead("ft.info", 3, (*Context).describeIndex),
	listStep:   indexRead("ft._list", 2, (*Context).listIndexes),
	defineStep: {Name: "ft.create", Arity: 3, Flags: Write | Barrier, Scope: ScopeNamespace, Run: runDefineIndex},
}

const errNoIndexView = "ERR the partition got a step about indexes among other commands"

func indexRead(name string, arity int, run func(*Context, IndexView) error) *Spec {
	return &Spec{Name: name, Arity: arity, Flags: ReadOnly | OnIndex, Scope: ScopeNamespace, Run: func(c *Context) error {
		if v, ok := c.View.(IndexView); ok {
			return run(c, v)
		}
		c.Reply.Error(errNoIndexView)
		return nil
	}}
}

func indexStep(number byte, args ...[]byte) Queued {
	return Queued{indexSteps[number], append([][]byte{[]byte(indexStepName), {number}}, args...)}
}

// LookupIndexStep returns the Spec for the arguments of a step, or else nil.
func LookupIndexStep(args [][]byte) *Spec {
	if len(args) < 2 || string(args[0]) != indexStepName || len(args[1]) != 1 {
		return nil
	}
	if s := indexSteps[args[1][0]]; s != nil && s.arityFits(len(args)) {
		return s
	}
	return nil
}

// SearchStep runs a partition's share of a command line that index.Parse reads. The reply is a bulk
// string for index.DecodeAnswer.
func SearchStep(share index.Share, line [][]byte) Queued {
	return indexStep(searchStep, append([][]byte{share.Append(nil)}, line...)...)
}

func (c *Context) searchIndex(v IndexView) error {
	share, err := index.DecodeShare(c.Args[2])
	var r *index.Request
	if err == nil {
		r, err = index.Parse(c.Args[3:])
	}
	var q *index.Query
	if err == nil {
		if d := r.Choose(v.Indexes()); d != nil {
			q, err = r.Bind(d)
		}
	}
	if err != nil {
		c.Reply.Error(err.Error())
		return nil
	}
	answer := index.Answer{Outcome: index.Absent}
	if q != nil {
		if answer, err = v.Search(q, share, c.Now); err == nil {
			err = c.addBodies(v, q, share, &answer)
		}
	}
	if err == nil {
		c.Reply.Bulk(answer.Append(nil))
	}
	return err
}

type statusQuestion struct {
	Name string `json:"name"`
	Rows int64  `json:"rows"`
}

// StatusStep describes an index, and counts about so many of its rows. The reply is an index.Status in
// JSON.
func StatusStep(name string, rows int64) Queued {
	return indexStep(statusStep, mustJSON(statusQuestion{name, rows}))
}

func (c *Context) describeIndex(v IndexView) error {
	var q statusQuestion
	if !c.stepArgument(&q) {
		return nil
	}
	status, err := v.IndexStatus(q.Name, q.Rows, c.Now)
	if err == nil {
		c.Reply.Bulk(mustJSON(status))
	}
	return err
}

// ListStep lists the indexes. The reply is an array of their names in JSON.
func ListStep() Queued { return indexStep(listStep) }

func (c *Context) listIndexes(v IndexView) error {
	names := []string{}
	for _, d := range v.Indexes() {
		names = append(names, d.Name)
	}
	c.Reply.Bulk(mustJSON(names))
	return nil
}

// DefineStep changes a definition. The reply is the time that IndexDefiner returns, in JSON.
func DefineStep(change index.Change) Queued { return indexStep(defineStep, mustJSON(change)) }

func runDefineIndex(c *Context) error {
	var change index.Change
	v, ok := c.View.(IndexDefiner)
	if !ok {
		c.Reply.Error(errNoIndexView)
		return nil
	}
	if !c.stepArgument(&change) {
		return nil
	}
	time, problem, err := v.DefineIndex(change)
	if problem != "" {
		c.Reply.Error(problem)
	} else if err == nil {
		c.Reply.Bulk(mustJSON(time))
	}
	return err
}

// stepArgument decodes a step's JSON. If it can't, it replies an error and returns false.
func (c *Context) stepArgument(into any) bool {
	if json.Unmarshal(c.Args[2], into) != nil {
		c.Reply.Error(index.ErrGarbled.Error())
		return false
	}
	return true
}

func mustJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("command: a step about indexes can't be encoded: " + err.Error())
	}
	return b
}
