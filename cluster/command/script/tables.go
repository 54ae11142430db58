package script

import lua "github.com/yuin/gopher-lua"

var tableFunctions = map[string]function{
	"concat": tableConcat, "foreach": tableForEach, "foreachi": tableForEachIndex, "getn": tableLength, "insert": tableInsert,
	"maxn": tableMaxN, "remove": tableRemove, "setn": tableSetLength, "sort": tableSort,
}

func tableLength(f frame) int { return f.result(lua.LNumber(f.table(1).Len())) }

func tableSetLength(f frame) int {
	f.RaiseError("'setn' is obsolete")
	return 0
}

func tableMaxN(f frame) int {
	most := 0.0
	f.table(1).ForEach(func(key, _ lua.LValue) {
		if n, ok := key.(lua.LNumber); ok {
			most = max(most, float64(n))
		}
	})
	return f.result(lua.LNumber(most))
}

func tableInsert(f frame) int {
	t := f.writable(1)
	end := t.Len() + 1
	at := end
	switch f.GetTop() {
	case 2:
	case 3:
		at = f.integer(2)
		end = max(end, at)
		f.work((end - at) >> 2)
		for i := end; i > at; i-- {
			t.RawSet(lua.LNumber(i), t.RawGet(lua.LNumber(i-1)))
		}
	default:
		f.RaiseError("wrong number of arguments to 'insert'")
	}
	t.RawSet(lua.LNumber(at), f.Get(f.GetTop()))
	return 0
}

func tableRemove(f frame) int {
	t := f.writable(1)
	end := t.Len()
	at := f.integerOr(2, end)
	if at < 1 || at > end {
		return 0
	}
	f.work((end - at) >> 4)
	return f.result(t.Remove(at))
}

func tableConcat(f frame) int {
	t, separator := f.table(1), ""
	if f.Get(2) != lua.LNil {
		separator = f.text(2)
	}
	from := f.integerOr(3, 1)
	to := f.integerOr(4, t.Len())
	var all []byte
	for i := from; i <= to; i++ {
		v := t.RawGet(lua.LNumber(i))
		s, ok := textOf(v)
		if !ok {
			f.RaiseError("invalid value (%s) at index %d in table for 'concat'", v.Type().String(), i)
		}
		f.work(1)
		if len(all)+len(s)+len(separator) > cap(all) {
			f.allocate(2 * (len(all) + len(s) + len(separator)))
		}
		all = append(all, s...)
		if i != to {
			all = append(all, separator...)
		}
	}
	return f.string(string(all))
}

func tableForEach(f frame) int {
	t, fn := f.table(1), f.callable(2)
	for key, value := t.Next(lua.LNil); key != lua.LNil; key, value = t.Next(key) {
		if f.visit(fn, key, value) {
			return 1
		}
	}
	return 0
}

func tableForEachIndex(f frame) int {
	t, fn := f.table(1), f.callable(2)
	for i := 1; i <= t.Len(); i++ {
		if f.visit(fn, lua.LNumber(i), t.RawGetInt(i)) {
			return 1
		}
	}
	return 0
}

// visit calls a function with a key and a value. If the result isn't nil, it stays on the stack.
func (f frame) visit(fn *lua.LFunction, key, value lua.LValue) (done bool) {
	f.Push(fn)
	f.Push(key)
	f.Push(value)
	f.Call(2, 1)
	if f.Get(-1) != lua.LNil {
		return true
	}
	f.Pop(1)
	return false
}

// sorter sorts a table with the steps of the C implementation. So elements that compare as equal
// end in the same order.
type sorter struct {
	frame
	t    *lua.LTable
	less *lua.LFunction
}

func tableSort(f frame) int {
	s := sorter{frame: f, t: f.writable(1)}
	if f.Get(2) != lua.LNil {
		s.less = f.callable(2)
	}
	s.sort(1, s.t.Len())
	return 0
}

func (s *sorter) before(a, b lua.LValue) bool {
	s.work(1)
	if s.less == nil {
		s.comparable(a, b)
		return s.LessThan(a, b)
	}
	s.Push(s.less)
	s.Push(a)
	s.Push(b)
	s.Call(2, 1)
	is := lua.LVAsBool(s.Get(-1))
	s.Pop(1)
	return is
}

// comparable raises the error for values that have no order. In C, it names no place.
func (s *sorter) comparable(a, b lua.LValue) {
	kind, other := a.Type().String(), b.Type().String()
	switch {
	case kind != other:
		s.raise(lua.LString("attempt to compare "+kind+" with "+other), 0)
	case kind != "number" && kind != "string" && s.GetMetaField(a, "__lt") == lua.LNil:
		s.raise(lua.LString("attempt to compare two "+kind+" values"), 0)
	}
}

// order swaps the elements at i and j if the second belongs before the first.
func (s *sorter) order(i, j int) {
	if a, b := s.t.RawGetInt(i), s.t.RawGetInt(j); s.before(b, a) {
		s.swap(i, j)
	}
}

func (s *sorter) swap(i, j int) {
	a, b := s.t.RawGetInt(i), s.t.RawGetInt(j)
	s.t.RawSetInt(i, b)
	s.t.RawSetInt(j, a)
}

func (s *sorter) sort(low, high int) {
	for low < high {
		s.order(low, high)
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if s.before(s.t.RawGetInt(middle), s.t.RawGetInt(low)) {
			s.swap(middle, low)
		} else {
			s.order(middle, high)
		}
		if high-low == 2 {
			return
		}
		pivot := s.t.RawGetInt(middle)
		s.swap(middle, high-1)
		at := s.split(low, high, pivot)
		if at-low < high-at {
			s.sort(low, at-1)
			low = at + 1
		} else {
			s.sort(at+1, high)
			high = at - 1
		}
	}
}

// split moves the elements below the pivot to the front. The pivot is at high-1 and ends at the
// returned index.
func (s *sorter) split(low, high int, pivot lua.LValue) int {
	i, j := low, high-1
	for {
		for i++; s.before(s.t.RawGetInt(i), pivot); i++ {
			if i > high {
				s.RaiseError("invalid order function for sorting")
			}
		}
		for j--; s.before(pivot, s.t.RawGetInt(j)); j-- {
			if j < low {
				s.RaiseError("invalid order function for sorting")
			}
		}
		if j < i {
			s.swap(high-1, i)
			return i
		}
		s.swap(i, j)
	}
}
