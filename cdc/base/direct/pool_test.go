package direct

import (
	"errors"
	"testing"
)

func TestPool(t *testing.T) {
	var p Pool
	first, err := p.Conn("127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := p.Conn("127.0.0.1:1"); err != nil || again != first {
		t.Errorf("another connection to the same node: %v", err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	if _, err := p.Conn("127.0.0.1:1"); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
