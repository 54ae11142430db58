// Command placedriver runs a placement driver, which keeps a cluster's replicas where they belong,
// and controls running ones.
package main

import (
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/placedriver/app"
)

func main() { program.Main(app.New) }
