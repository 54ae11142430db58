// Package matrix sends every kind of data along every path, and compares both ends. It has only tests,
// which run the real programs.
//
// kinds_test.go has the rows, and paths_test.go the columns. A cell is carried, or the path's program
// refuses it by name and with an exit code that isn't 0. deployments/manual/coverage.md shows the
// refusals.
//
// Each kind has commands for two phases. A path gets the first as existing data, and the second as
// changes while it runs. Paths that only read share one source cluster.
//
// application_test.go has a second matrix, for users, settings, scripts, changefeeds and groups.
//
//zankv:test release alone norace
package matrix
