package rdb

// longestRepeat is the longest output of one three-byte repeat.
const longestRepeat = 264

// expand decompresses LZF data whose original length is size. The input is a sequence of
//
//	000xxxxx             x+1 literal bytes follow
//	lllxxxxx yyyyyyyy    repeat l+2 bytes from xy+1 bytes back, l from 1 to 6
//	111xxxxx l yyyyyyyy  repeat l+9 bytes from xy+1 bytes back
//
// Source: liblzf, lzf_d.c.
func expand(in []byte, size int) (out []byte, ok bool) {
	if size > longestRepeat*len(in) {
		return nil, false
	}
	out = make([]byte, 0, size)
	for len(in) > 0 {
		ctrl := int(in[0])
		in = in[1:]
		if ctrl < 1<<5 {
			if ctrl+1 > len(in) || len(out)+ctrl+1 > size {
				return nil, false
			}
			out = append(out, in[:ctrl+1]...)
			in = in[ctrl+1:]
			continue
		}
		length := ctrl>>5 + 2
		if length == 9 && len(in) > 0 {
			length += int(in[0])
			in = in[1:]
		}
		if len(in) == 0 {
			return nil, false
		}
		from := len(out) - (ctrl&0x1F)<<8 - int(in[0]) - 1
		in = in[1:]
		if from < 0 || len(out)+length > size {
			return nil, false
		}
		for i := range length { // byte by byte: the source may overlap the output
			out = append(out, out[from+i])
		}
	}
	return out, len(out) == size
}
