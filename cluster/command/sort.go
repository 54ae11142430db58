package command

import (
	"math"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// sorts are SORT and SORT_RO. SORT is a barrier: it reads keys whose names BY and GET form while it
// runs, so no event at all may be in flight. Clients that don't store the result can use SORT_RO.
var sorts = []*Spec{
	{Name: "sort", Syntax: "key [BY pattern#1] [offset_count=LIMIT (offset count)] [GET pattern#1]... [order=(ASC|DESC)] [sorting=ALPHA] [STORE destination#2]",
		Arity: -2, Flags: Write | DenyOOM | ManyRows | MovableKeys | Barrier, FirstKey: 1, LastKey: 1, KeyStep: 1, MoreKeys: sortKeys, Scope: ScopeKeys, Run: runSort,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "sortstore"},
		KeySpecs: []KeySpec{{Access: readAccess, Index: 1},
			{Access: readAccess, Unknown: true, Notes: "For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from the content of the key we sort"},
			{Access: storeAccess, Unknown: true, Notes: "For the optional STORE keyword. It is marked 'unknown' because the keyword can appear anywhere in the argument array"}},
		Categories: []string{"set", "sortedset", "list", "dangerous"},
		Summary:    "Returns the elements of a list, set or sorted set in an order that may come from other keys, or stores them.",
		Since:      "1.0.0", Group: "generic", Complexity: "O(N+M*log(M)), N being the number of elements and M that of those returned"},
	{Name: "sort_ro", Syntax: "key [BY pattern#1] [offset_count=LIMIT (offset count)] [GET pattern#1]... [order=(ASC|DESC)] [sorting=ALPHA]",
		Arity: -2, Flags: ReadOnly | ManyRows | MovableKeys, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runSort,
		KeySpecs: []KeySpec{{Access: readAccess, Index: 1},
			{Access: readAccess, Unknown: true, Notes: "For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from the content of the key we sort"}},
		Categories: []string{"set", "sortedset", "list", "dangerous"},
		Summary:    "SORT without STORE.",
		Since:      "7.0.0", Group: "generic", Complexity: "O(N+M*log(M)), N being the number of elements and M that of those returned"},
}

const (
	errSortBy     = "ERR BY option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
	errSortGet    = "ERR GET option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
	errSortScores = "ERR One or more scores can't be converted into double"
)

// sortOptions are the options of SORT.
type sortOptions struct {
	desc, alpha bool
	// unsorted keeps the elements in their own order. A BY pattern that forms no key sets it.
	unsorted     bool
	by           []byte // nil to sort by the elements themselves
	start, count int64  // a negative count means all
	gets         [][]byte
	store        []byte // destination key; nil to reply the result
}

// sortWords returns the number of arguments that an option of SORT takes up, including its name. It
// is 0 for an unknown option.
func sortWords(opt []byte) int {
	switch {
	case equalFold(opt, "asc"), equalFold(opt, "desc"), equalFold(opt, "alpha"):
		return 1
	case equalFold(opt, "by"), equalFold(opt, "get"), equalFold(opt, "store"):
		return 2
	case equalFold(opt, "limit"):
		return 3
	}
	return 0
}

// sortKeys appends the index of the key after STORE. If there are several, the last one counts.
func sortKeys(dst []int, args [][]byte) []int {
	store := 0
	for i := 2; i < len(args); i += max(1, sortWords(args[i])) {
		if equalFold(args[i], "store") && i+1 < len(args) {
			store = i + 1
		}
	}
	if store > 0 {
		dst = append(dst, store)
	}
	return dst
}

// SortPatterns returns the indexes of the patterns after BY and GET in a command line of SORT or SORT_RO.
func SortPatterns(args [][]byte) (at []int) {
	for i := 2; i+1 < len(args); i += max(1, sortWords(args[i])) {
		if equalFold(args[i], "by") || equalFold(args[i], "get") {
			at = append(at, i+1)
		}
	}
	return at
}

// sortOptions parses the options of SORT and SORT_RO.
func (c *Context) sortOptions() (o sortOptions, ok bool) {
	o.count = -1
	for i := 2; i < len(c.Args); {
		opt := c.Args[i]
		n := sortWords(opt)
		if n == 0 || i+n > len(c.Args) || c.Spec.Flags&ReadOnly != 0 && equalFold(opt, "store") {
			c.Reply.Error(ErrSyntax)
			return o, false
		}
		if !c.sortOption(&o, i) {
			return o, false
		}
		i += n
	}
	return o, true
}

// sortOption parses the option at Args[i]. The caller has checked that its arguments exist.
func (c *Context) sortOption(o *sortOptions, i int) (ok bool) {
	switch opt := c.Args[i]; {
	case equalFold(opt, "asc"):
		o.desc = false
	case equalFold(opt, "desc"):
		o.desc = true
	case equalFold(opt, "alpha"):
		o.alpha = true
	case equalFold(opt, "store"):
		o.store = c.Args[i+1]
	case equalFold(opt, "limit"):
		if o.start, ok = c.intArg(i + 1); !ok {
			return false
		}
		o.count, ok = c.intArg(i + 2)
		return ok
	case equalFold(opt, "by"):
		o.by = c.Args[i+1]
		o.unsorted = o.unsorted || !isPattern(o.by)
		return c.samePartition(o.by, errSortBy)
	case equalFold(opt, "get"):
		o.gets = append(o.gets, c.Args[i+1])
		return c.samePartition(c.Args[i+1], errSortGet)
	}
	return true
}

func runSort(c *Context) error {
	o, ok := c.sortOptions()
	if !ok {
		return nil
	}
	r, err := c.look(c.Args[1])
	if err != nil {
		return err
	}
	if r.live && r.Type != event.TypeList && r.Type != event.TypeSet && r.Type != event.TypeZSet {
		c.Reply.Error(ErrWrongType)
		return nil
	}
	if o.unsorted && o.store != nil && r.live && r.Type == event.TypeSet {
		// The order of a set is arbitrary, so sort it before storing.
		o.unsorted, o.by, o.alpha = false, nil, true
	}
	var sorted []sortItem
	if r.live {
		if sorted, ok, err = c.sorted(r, &o); !ok || err != nil {
			return err
		}
	}
	if o.store != nil {
		return c.storeSorted(&o, sorted)
	}
	return c.replySorted(&o, sorted)
}

// limit applies LIMIT to n elements: count elements from start on remain.
func (o *sortOptions) limit(n int64) (start, count int64) {
	start = min(max(o.start, 0), n)
	count = n - start
	if o.count >= 0 {
		count = min(count, o.count)
	}
	return start, count
}

func (c *Context) replySorted(o *sortOptions, sorted []sortItem) error {
	c.Reply.Array(len(sorted) * max(1, len(o.gets)))
	for i := range sorted {
		if len(o.gets) == 0 {
			c.Reply.Bulk(sorted[i].text)
		}
		for _, pattern := range o.gets {
			if err := c.Reply.Part(); err != nil {
				return err
			}
			value, ok, err := c.lookPattern(pattern, sorted[i].text)
			switch {
			case err != nil:
				return err
			case ok:
				c.Reply.Bulk(value)
			default:
				c.Reply.Null()
			}
		}
		if err := c.Reply.Part(); err != nil {
			return err
		}
	}
	return nil
}

// storeSorted stores the elements that SORT would reply as a list. A missing value becomes "".
func (c *Context) storeSorted(o *sortOptions, sorted []sortItem) error {
	var items [][]byte
	for i := range sorted {
		if len(o.gets) == 0 {
			items = append(items, sorted[i].text)
		}
		for _, pattern := range o.gets {
			value, _, err := c.lookPattern(pattern, sorted[i].text)
			if err != nil {
				return err
			}
			if !c.mayHold(value) {
				return c.Reply.Err()
			}
			items = append(items, c.hold(value))
		}
	}
	r, err := c.look(o.store)
	if err != nil {
		return err
	}
	c.Reply.Int(int64(len(items)))
	if len(items) > 0 {
		c.replaceList(o.store, r, items)
	} else if r.live {
		c.emitDel(o.store, r)
	}
	return nil
}

// parseScore parses the number by which an element is sorted. An empty text is 0, as in C.
func (i *sortItem) parseScore(text []byte) (ok bool) {
	s := []byte(cString(text))
	if len(s) == 0 {
		return true
	}
	var fits bool
	i.score, fits, ok = strtod(trimSpace(s))
	return ok && fits && !math.IsNaN(i.score)
}
