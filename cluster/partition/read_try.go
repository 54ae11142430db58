package partition

import "github.com/zankv/zankv/cluster/store"

// TryState is State for the goroutine of a replica, which must not wait for another one. It also returns
// false while the store is being opened or replaced.
func (a *applier) TryState() (store.State, bool) {
	if !a.state.TryRLock() {
		return store.State{}, false
	}
	defer a.state.RUnlock()
	if a.store == nil {
		return store.State{}, false
	}
	return a.store.State(), true
}
