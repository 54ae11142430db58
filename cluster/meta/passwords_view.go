package meta

// Passwords returns the stored passwords of the namespaces that have one.
func (v *View) Passwords() (all []string) {
	for _, ns := range v.Namespaces {
		if ns.Password != "" {
			all = append(all, ns.Password)
		}
	}
	return all
}
