// Package commands sends generated calls of every Redis command to real nodes, in every way that leads to a command.
//
// The calls come from the command table and each command's Syntax, so a new command is covered without a change here.
// Half of them are damaged. The test checks that
//
//  1. each call gets exactly one well-formed reply, and the next command on its connection gets its own;
//  2. no call hangs, panics, or makes a healthy cluster log an error or report a fault;
//  3. all replicas are equal at the end;
//  4. each command was sent in each way, and nodes accept its valid form.
//
// It doesn't check what a reply says. Package conformance does that.
//
//zankv:test system
package commands
