package script

import (
	"runtime"
	"sync"
)

// idle has the machines for scripts that no run uses. A sync.Pool would drop them without freeing
// their C memory.
var idle struct {
	sync.Mutex
	machines []*machine
}

// idle has at most one machine for each core, and this many more for scripts that wait for the disk.
const spareMachines = 8

// processors follows a container's CPU limit. It is read once, because GOMAXPROCS takes a lock.
var processors = sync.OnceValue(func() int { return runtime.GOMAXPROCS(0) })

// takeMachine returns the machine that was used last, which is likely to know the script.
func takeMachine() *machine {
	idle.Lock()
	defer idle.Unlock()
	last := len(idle.machines) - 1
	if last < 0 {
		return &machine{}
	}
	m := idle.machines[last]
	idle.machines = idle.machines[:last]
	return m
}

func returnMachine(m *machine) {
	idle.Lock()
	full := len(idle.machines) >= processors()+spareMachines
	if !full {
		idle.machines = append(idle.machines, m)
	}
	idle.Unlock()
	if full {
		m.close()
	}
}
