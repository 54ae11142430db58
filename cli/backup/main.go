// Command backup writes the keys of a namespace to files.
package main

import (
	"github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/program"
)

func main() { program.Main(app.New) }
