package engine

// Auditor is an Engine whose caches can hide damage to its files.
type Auditor interface {
	// Audit reads the parts of the files that hold lower ≤ key < upper from the disk, and checks
	// them. An empty bound is open. Only ErrCorrupt says that a file is damaged. No error affects
	// the engine.
	Audit(lower, upper []byte) error
}
