package store

import "github.com/zankv/zankv/cdc/event"

// Truncate ends a collection's rows as soon as its content, or its JSON (event.Fold.AppendState), is
// known to take more than most bytes. Its last mutation then has Meta.Count, which is more than the
// elements that came. 0 means no limit. Call it before the first Next, and not for FullRows.
func (r *RowReader) Truncate(most uint64) { r.most = most }

// tooLarge reports whether the current collection is above the limit of Truncate. Each element takes
// some punctuation in JSON, so the number of elements often decides before any of them is read.
func (r *RowReader) tooLarge() bool {
	least, n := r.content, r.m.Count
	switch r.m.Type {
	case event.TypeHash:
		least += n * uint64(len(`"":"",`))
	case event.TypeZSet:
		least += n * uint64(len(`"":0,`))
	case event.TypeSet:
		least += n * uint64(len(`"",`))
	case event.TypeList: // content includes the items' keys, which JSON doesn't show
		least = max(least, n*uint64(len(`"",`)))
	case event.TypeBitmap:
		least = n
	}
	return r.most != 0 && least > r.most
}
