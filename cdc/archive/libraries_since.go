package archive

import "slices"

// loadedRecord is a record of libraries, or the reason why it can't be read.
type loadedRecord struct {
	key
	libraryRecord
	err error
}

// since returns the records that continue a backup at a hybrid clock (ns), oldest first. Their names
// tell no time, so it reads from the newest one back to the first that reaches the backup.
func (d *libraryFiles) since(clock int64) (all []loadedRecord, err error) {
	keys, err := d.list()
	for _, k := range slices.Backward(keys) {
		r, err := d.read(k)
		if unavailable(err) {
			return nil, err
		}
		if n := len(all); err != nil && n > 0 && all[n-1].err != nil {
			continue // the newer one's error counts, because this one may be older than the backup
		}
		all = append(all, loadedRecord{k, r, err})
		if err == nil && !r.Blind && r.From <= clock {
			break
		}
	}
	slices.Reverse(all)
	return all, err
}
