package jsondoc

// Merge appends value with a patch merged into it (RFC 7396): members of the patch replace those of the
// value, and null removes them.
func Merge(dst, value, patch []byte) []byte {
	if KindOf(patch) != Object {
		return append(dst, patch...)
	}
	changes := map[string][]byte{}
	Each(patch, func(name, value []byte) bool { changes[string(name)] = value; return true })
	dst = append(dst, '{')
	empty := len(dst)
	member := func(name, value, patch []byte) {
		if KindOf(patch) == Null {
			return
		}
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		dst = Merge(append(append(dst, name...), ':'), value, patch)
	}
	if KindOf(value) == Object {
		Each(value, func(name, value []byte) bool {
			if change, ok := changes[string(name)]; ok {
				member(name, value, change)
				delete(changes, string(name))
				return true
			}
			if len(dst) > empty {
				dst = append(dst, ',')
			}
			dst = append(append(append(dst, name...), ':'), value...)
			return true
		})
	}
	Each(patch, func(name, value []byte) bool {
		if _, left := changes[string(name)]; left {
			member(name, nil, value)
		}
		return true
	})
	return append(dst, '}')
}
