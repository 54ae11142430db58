package processes

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// StartUntil waits for a text in the output of the current run, and says why it didn't come.
func TestStartUntil(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	shell := func(script string) *Process { return New("sh", log, "sh", "-c", script) }
	p := shell("echo let us go; exec sleep 600")
	mustDo(t, "start", p.StartUntil(t.Context(), "go"))
	mustDo(t, "alive", p.Alive())
	if m, err := p.Memory(); err != nil || m.Resident <= 0 || m.Peak < m.Resident {
		t.Errorf("memory: %+v, %v", m, err)
	}
	p.Kill()
	if p.Alive() == nil {
		t.Error("alive after Kill")
	}

	// The log has the text already, from the first process.
	err := shell("echo no way >&2; exit 3").StartUntil(t.Context(), "go")
	if err == nil || !strings.Contains(err.Error(), "no way") || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("a process that ends: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	p = shell("exec sleep 600")
	err = p.StartUntil(ended, "go")
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "isn't ready") || p.Alive() == nil {
		t.Errorf("a process that is never ready: %v", err)
	}
	if New("nothing", log, "/nonexistent").Start() == nil {
		t.Error("a program that isn't there was started")
	}
}
