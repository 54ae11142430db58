package command

import (
	"math"

	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// editArrays changes the arrays that the path Args[2] finds.
func (c *Context) editArrays(p *jsondoc.Path, name string, adds int, edit func(dst, array []byte) ([]byte, func(*Reply), string)) error {
	return c.editJSON(&jsonEdit{path: p, kinds: []jsondoc.Kind{jsondoc.Array}, name: name, wrong: "not an array", adds: adds, edit: edit})
}

// jsonItems parses the arguments from Args[at] on, and joins them with commas.
func (c *Context) jsonItems(at int) (items []byte, count int, ok bool) {
	if !c.batchFits(len(c.Args) - at) {
		return nil, 0, false
	}
	for i := at; i < len(c.Args); i++ {
		if i > at {
			items = append(items, ',')
		}
		one, ok := c.parseJSON(i)
		if !ok {
			return nil, 0, false
		}
		items = append(items, one...)
	}
	return items, len(c.Args) - at, true
}

func runJSONArrAppend(c *Context) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	items, count, ok := c.jsonItems(3)
	if !ok {
		return nil
	}
	return c.editArrays(p, p.Text, len(items), func(dst, array []byte) ([]byte, func(*Reply), string) {
		length := jsondoc.Len(array)
		return insertItems(dst, array, items, length), intResult(length + count), ""
	})
}

func runJSONArrInsert(c *Context) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	index, ok := c.intArg(3)
	if !ok {
		return nil
	}
	items, count, ok := c.jsonItems(4)
	if !ok {
		return nil
	}
	return c.editArrays(p, p.JSONPath, len(items), func(dst, array []byte) ([]byte, func(*Reply), string) {
		length, at := jsondoc.Len(array), index
		if at < 0 {
			at += int64(length)
		}
		if at < 0 || at > int64(length) {
			return dst, nil, errJSONInsert
		}
		return insertItems(dst, array, items, int(at)), intResult(length + count), ""
	})
}

// insertItems appends array with items before index at.
func insertItems(dst, array, items []byte, at int) []byte {
	dst = append(dst, '[')
	i := 0
	jsondoc.Each(array, func(_, item []byte) bool {
		if i == at {
			dst = append(append(dst, items...), ',')
		}
		dst = append(append(dst, item...), ',')
		i++
		return true
	})
	if i == at {
		dst = append(append(dst, items...), ',')
	}
	dst[len(dst)-1] = ']'
	return dst
}

func runJSONArrPop(c *Context) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	index := int64(math.MaxInt64)
	if len(c.Args) > 3 {
		if index, ok = c.intArg(3); !ok {
			return nil
		}
	}
	return c.editArrays(p, p.JSONPath, 0, func(dst, array []byte) ([]byte, func(*Reply), string) {
		length := jsondoc.Len(array)
		if length == 0 {
			return append(dst, array...), (*Reply).Null, ""
		}
		at := int(jsonIndex(index, int64(length)))
		var popped []byte
		dst = keepItems(dst, array, func(i int, item []byte) bool {
			if i == at {
				popped = append(popped, item...)
			}
			return i != at
		})
		return dst, func(r *Reply) { r.Bulk(popped) }, ""
	})
}

func runJSONArrTrim(c *Context) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	start, ok := c.intArg(3)
	if !ok {
		return nil
	}
	stop, ok := c.intArg(4)
	if !ok {
		return nil
	}
	return c.editArrays(p, p.JSONPath, 0, func(dst, array []byte) ([]byte, func(*Reply), string) {
		length, kept := int64(jsondoc.Len(array)), 0
		first, last := jsonIndex(start, length), jsonIndex(stop, length)
		if start >= length {
			first = length
		}
		dst = keepItems(dst, array, func(i int, _ []byte) bool {
			keep := int64(i) >= first && int64(i) <= last
			kept += int(oneIf(keep))
			return keep
		})
		return dst, intResult(kept), ""
	})
}

// keepItems appends array with only some items.
func keepItems(dst, array []byte, keep func(i int, item []byte) bool) []byte {
	dst = append(dst, '[')
	begin, i := len(dst), 0
	jsondoc.Each(array, func(_, item []byte) bool {
		if keep(i, item) {
			if len(dst) > begin {
				dst = append(dst, ',')
			}
			dst = append(dst, item...)
		}
		i++
		return true
	})
	return append(dst, ']')
}
