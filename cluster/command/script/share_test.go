package script

import (
	"errors"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// nesting is a host that calls a function while the script waits for its command.
type nesting struct {
	Host
	meanwhile func()
}

func (n nesting) Run(spec *command.Spec, args [][]byte, reply *command.Reply) error {
	n.meanwhile()
	return n.Host.Run(spec, args, reply)
}

func TestScriptsShareMemory(t *testing.T) {
	others := MemoryUsed() // idle machines of other tests
	LimitMemory(others + 40<<20)
	defer LimitMemory(0)
	const fill = "local s, t = string.rep('x', 1e5), {} for i = 1, 250 do t[i] = s .. i end "
	first, second := newMachine(t), newMachine(t)
	got, err := runOn(t, first, fill+"redis.call('echo', 'x') return #t", func(c *Call) {
		c.Host = nesting{c.Host, func() {
			if got, err := runOn(t, second, fill+"return #t", nil); !errors.Is(err, errCrowded) {
				t.Errorf("a second large script: %q, %v", got, err)
			}
			if got, err := runOn(t, second, "return 1", nil); got != ":1\r\n" {
				t.Errorf("a small script: %q, %v", got, err)
			}
		}}
	})
	if got != ":250\r\n" {
		t.Errorf("the first script: %q, %v", got, err)
	}
	if got, err := runOn(t, second, fill+"return #t", nil); got != ":250\r\n" {
		t.Errorf("the second script alone: %q, %v", got, err)
	}
	first.close()
	second.close()
	if got := MemoryUsed(); got > others {
		t.Errorf("%d bytes are still counted, want %d", got, others)
	}
}

func TestScriptsAreRationed(t *testing.T) {
	LimitMemory(MemoryUsed() + 40<<20)
	defer LimitMemory(0)
	const large = "local s, t = string.rep('x', 1e5), {} for i = 1, 250 do t[i] = s .. i end return #t"
	m := newMachine(t)
	Ration(true)
	if got, err := runOn(t, m, large, nil); !errors.Is(err, errCrowded) {
		t.Errorf("while memory is short: %q, %v", got, err)
	}
	Ration(false)
	if got, err := runOn(t, m, large, nil); got != ":250\r\n" {
		t.Errorf("afterwards: %q, %v", got, err)
	}
}
