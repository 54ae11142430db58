package shapes

import (
	"fmt"
	"time"
)

// largeSet is more members than a full sync decides in one step.
const largeSet = 1100

// burst makes so many writes within seconds that most keys get one.
func (s *standbyStory) burst() { s.load(70, 3*time.Second) }

// load makes a number of writes in the primary, spread over a time.
func (s *standbyStory) load(writes int, over time.Duration) {
	for range writes {
		name, commands := s.draw()
		k := s.written[name]
		if k == nil {
			k = &key{writer: s.primary, states: []state{{}}}
			s.written[name] = k
		}
		if err := s.checkWriter(name, k); err != nil {
			s.t.Fatalf("the primary is harmed: %v%s", err, s.history(name))
		}
		for _, command := range commands {
			s.do(s.primary, append([]any{command[0], name}, command[1:]...)...)
		}
		k.states[0] = s.read(s.primary, name)
		pass(over / time.Duration(writes))
	}
}

// draw returns a key's name and commands without that name. Most keys have an expiry, which is often extended.
func (s *standbyStory) draw() (name string, commands [][]any) {
	name, command := draw(s.r)
	soon, late := 5000+s.r.Int64N(longestSession.Milliseconds()-5000), 1e9+s.r.Int64N(1e6)
	switch field := fmt.Sprint("e", s.r.IntN(2)); s.r.IntN(12) {
	case 0:
		name, command = "large", []any{"sadd"}
		for i := range largeSet {
			command = append(command, i)
		}
	case 1:
		name, command = "fields", []any{"hsetex", "px", pick(s.r, []int64{soon, soon, late}), "fields", 1, field, soon}
	case 2:
		name, command = "fields", []any{"hpersist", "fields", 1, field}
	}
	return fmt.Sprint(name, s.r.IntN(3)), pick(s.r, [][][]any{
		{command}, {command}, {command, {"pexpire", soon}}, {command, {"pexpire", soon}},
		{{"pexpire", late}}, {{"persist"}}, {{"del"}},
	})
}
