package command

// Module is a module of Redis whose commands are built in. Tools look for its name before they use them.
type Module struct {
	Name string
	// Version is 10000·major + 100·minor + patch. Tools choose syntax by it.
	Version int64
	group   string // Spec.Group of its commands
}

// Modules returns the built-in modules.
func Modules() []Module {
	return []Module{{"ReJSON", 20600, "json"}, {"search", 21000, "search"}}
}

// inModule reports whether the command belongs to the module of that name.
func (s *Spec) inModule(name string) bool {
	for _, m := range Modules() {
		if m.Name == name {
			return s.Group == m.group
		}
	}
	return false
}
