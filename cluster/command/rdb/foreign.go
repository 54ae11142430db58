package rdb

// This file passes over the values that no key can have here. So a reader can name all of them, and
// not only the first.

const (
	typeModuleEarly = 6 // only its module knows where it ends
	typeArray       = 28
)

// The types of a module's fields that JSON documents don't use.
const (
	moduleSigned = 1
	moduleFloat  = 3
	moduleDouble = 4
)

const moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// moduleName returns the name in the number of a module's type: 9 letters of 6 bits each, above the
// version.
func moduleName(id uint64) string {
	var name [9]byte
	for i := range name {
		name[i] = moduleLetters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// skipModule reads a module's typed fields up to their end mark.
func (r *reader) skipModule() {
	for r.problem == "" {
		switch field, _ := r.length(); field {
		case moduleEnd:
			return
		case moduleSigned, moduleNumber:
			r.length()
		case moduleFloat:
			r.take(4)
		case moduleDouble:
			r.take(8)
		case moduleString:
			r.skipString()
		default:
			r.fail("unknown field in a module's data")
		}
	}
}

// skipString reads a string without keeping it, so it doesn't count against the limit.
func (r *reader) skipString() {
	limit := r.limit
	r.string()
	r.limit = limit
}

// skipArray reads an array of Redis 8.8:
//
//	length   number of elements
//	length   1 if the index for the next insertion follows, as a length; else 0
//	         for each element: length index, length tag, and a string (tags 0 and 3) or 8 bytes (1 and 2)
func (r *reader) skipArray() {
	n := r.count(3)
	if follows, _ := r.length(); follows != 0 {
		r.length()
	}
	for ; n > 0 && r.problem == ""; n-- {
		r.length()
		switch tag, _ := r.length(); tag {
		case 0, 3:
			r.skipString()
		case 1, 2:
			r.take(8)
		default:
			r.fail("unknown element in an array")
		}
	}
}
