// Command restore writes the keys of a backup into a cluster.
package main

import (
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/restore/app"
)

func main() { program.Main(app.New) }
