package wal

import "sync"

// ioLock is a mutex that is held while a file is written. Unlike a sync.Mutex, it lets the virtual
// clock of testing/synctest advance while somebody waits for it, so a disk that hangs can be simulated.
// The zero value is unlocked.
type ioLock struct {
	once sync.Once
	held chan struct{}
}

func (l *ioLock) Lock() {
	l.once.Do(func() { l.held = make(chan struct{}, 1) })
	l.held <- struct{}{}
}

func (l *ioLock) Unlock() { <-l.held }
