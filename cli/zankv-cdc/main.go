// Command zankv-cdc reads the feed of change events, and defines, watches, checks and repairs
// changefeeds. It also carries one cluster's changes to another.
package main

import (
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/zankv-cdc/app"
)

func main() { program.Main(app.New) }
