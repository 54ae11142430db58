package command

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store/index"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// ReplyHits appends the reply of FT.SEARCH or HIDX.FROM. Each hit has its body.
func ReplyHits(r *Reply, req *index.Request, page []index.Hit, total int64) {
	elements := 1
	if req.Content != index.NoContent {
		elements++
	}
	switch {
	case req.Table != "":
		r.Array((elements + 1) * len(page))
	case !r.RESP3:
		r.Array(1 + elements*len(page))
		r.Int(total)
	default:
		r.Map(5)
		r.named("attributes").Array(0)
		r.named("format").Status("STRING")
		r.named("total_results").Int(total)
		r.named("warning").Array(0)
		r.named("results").Array(len(page))
	}
	for i := range page {
		r.Raw(page[i].Body)
	}
}

// named appends the name of a map's next value.
func (r *Reply) named(name string) *Reply {
	r.Status(name)
	return r
}

// hitWriter makes the bodies of hits from the state in which they were found.
type hitWriter struct {
	*Context
	view     IndexView
	query    *index.Query
	paths    []*jsondoc.Path // of query.Return, in an index of documents
	sortPath *jsondoc.Path   // of query.Sort, if its value precedes each document
	room     int             // bytes left for bodies
	body     Reply
	pairs    Reply // of the current hit
	count    int   // of those
	key      []byte
	meta     event.Meta
}

// These errors end the bodies of an answer.
var (
	errNoRoom  = errors.New("command: no room for a hit's body")
	errOverdue = errors.New("command: no time for a hit's body")
)

// addBodies gives the first hits of an answer their bodies, as far as the share has room.
func (c *Context) addBodies(v IndexView, q *index.Query, share index.Share, a *index.Answer) error {
	w := hitWriter{Context: c, view: v, query: q, room: share.Bytes}
	w.body.RESP3, w.pairs.RESP3 = c.Reply.RESP3, c.Reply.RESP3
	for _, part := range q.Return {
		if q.Index.JSON {
			path, _ := jsondoc.ParsePath(w.source(part)) // nil finds nothing
			w.paths = append(w.paths, path)
		}
	}
	if q.Index.JSON && q.Content == index.Everything && q.Sort >= 0 && q.Index.Fields[q.Sort].Name != "$" {
		w.sortPath, _ = jsondoc.ParsePath(q.Index.Fields[q.Sort].Source) // the definition is valid
	}
	first := max(share.Skip, 0)
	for i := first; i < len(a.Hits); i++ {
		if q.Content != index.NoContent {
			v.PreloadHits(i-first, a.Hits[first:])
		}
		w.body.Buf = w.body.Buf[:0]
		err := w.hit(&a.Hits[i])
		if err == nil {
			err = w.check()
		}
		switch {
		case errors.Is(err, errNoRoom):
			return nil
		case errors.Is(err, errOverdue):
			a.Outcome, a.Hits = index.TooSlow, nil
		case err != nil:
			return err
		case !c.Reply.Hold(len(w.body.Buf)):
			return c.Reply.Err()
		default:
			a.Hits[i].Body, w.room = bytes.Clone(w.body.Buf), w.room-len(w.body.Buf)
		}
	}
	return nil
}

// check returns an error if the current body has become too large, or the query too slow.
func (w *hitWriter) check() error {
	switch {
	case len(w.body.Buf)+len(w.pairs.Buf) > w.room:
		return errNoRoom
	case w.view.Elapsed() > w.query.Timeout:
		return errOverdue
	}
	return nil
}

func (w *hitWriter) hit(h *index.Hit) (err error) {
	q, r := w.query, &w.body
	if w.key = h.Key; q.Content != index.NoContent || q.Table != "" {
		if w.meta, _, err = w.View.Meta(h.Key); err != nil {
			return err
		}
	}
	switch {
	case q.Table != "":
		r.Bulk(h.Key[len(q.Table)+1:])
		if f := &q.Index.Fields[q.Sort]; f.Type.Integer() {
			r.Int(index.IntOf(h.Term))
		} else if err := w.value(f.Source); err != nil {
			return err
		}
	case r.RESP3 && q.Content == index.NoContent:
		r.Map(2)
		r.named("id").Bulk(h.Key)
		r.named("values").Array(0)
	case r.RESP3:
		r.Map(3)
		r.named("id").Bulk(h.Key)
		r.named("values").Array(0)
		r.named("extra_attributes")
	default:
		r.Bulk(h.Key)
	}
	if w.sortPath != nil && !h.Missing {
		if err := w.pathPair(q.Index.Fields[q.Sort].Name, w.sortPath); err != nil {
			return err
		}
	}
	return w.content()
}

func (w *hitWriter) content() (err error) {
	switch q := w.query; q.Content {
	case index.NoContent:
		return nil
	case index.Values:
		w.body.Array(len(q.Return))
		fallthrough
	case index.Value:
		for i := 0; i < len(q.Return) && err == nil; i++ {
			err = w.value(q.Return[i].Source)
		}
		return err
	case index.Pairs:
		for i := 0; i < len(q.Return) && err == nil; i++ {
			err = w.returned(i)
		}
	default:
		err = w.everything()
	}
	w.body.Map(w.count)
	w.body.Buf = append(w.body.Buf, w.pairs.Buf...)
	w.pairs.Buf, w.count = w.pairs.Buf[:0], 0
	return err
}

// value appends the value of a hash field, or null.
func (w *hitWriter) value(field string) error {
	if e, ok, err := w.View.Element(w.key, &w.meta, []byte(field)); err != nil {
		return err
	} else if ok && w.live(&e) {
		w.body.Bulk(e.Value)
	} else {
		w.body.Null()
	}
	return w.check()
}

func (w *hitWriter) live(e *Element) bool { return e.Score == 0 || int64(e.Score) > w.Now }

func (w *hitWriter) pair(name, value []byte) error {
	w.pairs.Bulk(name)
	w.pairs.Bulk(value)
	w.count++
	return w.check()
}

func (w *hitWriter) everything() error {
	if w.query.Index.JSON && w.query.Arrays {
		return w.pair([]byte("$"), append(append([]byte("["), w.meta.Value...), ']'))
	} else if w.query.Index.JSON {
		return w.pair([]byte("$"), w.meta.Value)
	}
	var stopped error
	err := w.View.Elements(w.key, &w.meta, Range{}, func(field []byte, e *Element) bool {
		if w.live(e) {
			stopped = w.pair(field, e.Value)
		}
		return stopped == nil
	})
	return cmp.Or(err, stopped)
}

// source returns the hash field or the path that RETURN means.
func (w *hitWriter) source(part index.Returned) string {
	if i := w.query.Index.Field(part.Source); i >= 0 {
		return w.query.Index.Fields[i].Source
	}
	return part.Source
}

// returned appends a pair for a part that RETURN names, if the key has it.
func (w *hitWriter) returned(i int) error {
	part := w.query.Return[i]
	if !w.query.Index.JSON {
		e, ok, err := w.View.Element(w.key, &w.meta, []byte(w.source(part)))
		if err != nil || !ok || !w.live(&e) {
			return errors.Join(err, w.check())
		}
		return w.pair([]byte(part.As), e.Value)
	}
	if w.paths[i] == nil {
		return nil
	}
	return w.pathPair(part.As, w.paths[i])
}

// pathPair appends a pair with the value of a path, if the document has one.
func (w *hitWriter) pathPair(name string, path *jsondoc.Path) error {
	found, err := path.Read(w.meta.Value)
	switch {
	case err != nil:
		return errOverdue // the path visits too many values
	case found.Len() == 0:
		return w.check()
	case !w.query.Arrays && jsondoc.KindOf(found.Value(0)) == jsondoc.String:
		return w.pair([]byte(name), jsondoc.Unquote(found.Value(0)))
	case !w.query.Arrays:
		return w.pair([]byte(name), found.Value(0))
	case found.Size() > w.room:
		return errNoRoom
	}
	array := []byte{'['}
	for i := range found.Len() {
		array = append(append(array, found.Value(i)...), ',')
	}
	array[len(array)-1] = ']'
	return w.pair([]byte(name), array)
}
