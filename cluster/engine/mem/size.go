package mem

// Size implements engine.Engine. It is exact.
func (e *Engine) Size(lower, upper []byte) (size uint64, err error) {
	it, err := e.NewIterator(lower, upper)
	if err != nil {
		return 0, err
	}
	defer it.Close()
	for it.First(); it.Valid(); it.Next() {
		size += uint64(len(it.Key()) + len(it.Value()))
	}
	return size, nil
}
