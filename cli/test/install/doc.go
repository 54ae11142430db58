// Package install tests what users install: the archive and the .deb of `make dist`, and the pages
// of the manual that lead from there to a running cluster.
//
// The tests run the pages' commands as written. Each machine is a Debian that systemd-nspawn boots, and has nothing of
// the source tree. They need root.
//
// With the build tag "containers", podman builds the Dockerfile, and runs the Compose files and the pods of the Helm
// chart. The chart is also checked in a real control plane of Kubernetes. `make containers` installs the tools.
//
// The package runs alone. Its services have real timeouts, and each has its own session, to which
// Linux may give as much CPU time as to all other tests together.
//
//zankv:test release alone norace
package install
