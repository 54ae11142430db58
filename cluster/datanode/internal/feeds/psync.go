package feeds

// Databases implements psync.Directory.
func (d directory) Databases(namespace string) []int {
	return append([]int{0}, d.feeds.furtherDatabases(namespace)...)
}

// LocalDeletion implements psync.Directory.
func (d directory) LocalDeletion(namespace string) bool { return d.feeds.deletesLocally(namespace) }
