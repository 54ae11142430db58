package program

import "runtime/debug"

// Version returns the version that the build has set, or the module's if `go install` built the
// program, or "dev".
func Version(set string) string {
	if info, ok := debug.ReadBuildInfo(); set == "" && ok && info.Main.Version != "(devel)" {
		set = info.Main.Version
	}
	if set == "" {
		return "dev"
	}
	return set
}
