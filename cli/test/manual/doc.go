// Package manual tests what users read: the help, the version and the shell completion of all commands, and
// the links, options and configuration keys in the manual. It has only tests.
//
//zankv:test system norace
package manual
