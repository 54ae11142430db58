// Command zankv-repair compares two clusters and mends what differs, settles conflicts between them,
// and switches clients over from one to the other.
package main

import (
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/zankv-repair/app"
)

func main() { program.Main(app.New) }
