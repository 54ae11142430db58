package partition

import (
	"fmt"
	"time"
)

// Unreferenced rows are removed in slices between other work. A slice takes cleanSlice, or as long
// as one round of cleanRows if that is more. The next slice begins cleanPause later, so that
// cleaning takes at most a quarter of the goroutine's time.
const (
	cleanRows  = 256
	cleanSlice = 2 * time.Millisecond
	cleanPause = 6 * time.Millisecond
)

// cleanUp removes unreferenced rows for up to cleanSlice, unless there are none or its pause still lasts.
func (a *applier) cleanUp() error {
	if !a.store.CleanDue() || a.cleaningReads.loading {
		a.cleaningReads.idle()
		return nil
	}
	start := time.Now()
	if !a.cleaning.due(start) {
		return nil
	}
	clean := func() error {
		_, err := a.store.Clean(cleanRows)
		return err
	}
	for a.store.CleanDue() && !a.cleaningReads.loading && time.Since(start) < cleanSlice {
		if _, err := a.cleaningReads.try(a, clean); err != nil {
			return fmt.Errorf("partition %s: %w", a.name, err)
		}
	}
	a.cleaning.pause(cleanPause, a.store.CleanDue())
	return nil
}
