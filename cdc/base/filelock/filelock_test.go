package filelock

import (
	"errors"
	"testing"
)

func TestLockEndsWithItsFile(t *testing.T) {
	path := t.TempDir() + "/lock"
	for range 2 {
		f, err := Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path); !errors.Is(err, ErrHeld) {
			t.Errorf("the second Open: got %v, want ErrHeld", err)
		}
		f.Close()
	}
}
