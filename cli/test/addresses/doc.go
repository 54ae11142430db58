// Package addresses runs each command of each program with a sick first address.
//
// Two clusters of three machines run in virtual time. Each machine has a data node and a placement driver. The first
// machine of both is silent, cut off, without etcd, or its addresses lead to a third cluster. Every command must end
// as it does when that machine is dead, and the third cluster must not change.
//
// A new command fails TestEveryCommandHasARow until script has a line for it.
//
//zankv:test system alone norace
package addresses
