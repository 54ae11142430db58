// Package install tests what users install: the archive and the .deb of `make dist`, and the pages
// of the manual that lead from there to a running cluster.
//
// The tests run the pages' commands as written. Each machine is a set of Linux namespaces with a
// root directory of its own, which has the host's /usr and nothing of the source tree. A user other
// than root has only one user id in there, so only a run as root checks who may open a file.
//
// With the build tag "containers" the package also checks the Dockerfile, the Compose files and the
// Helm chart, the last also in a real control plane of Kubernetes. `make containers` installs the tools.
//
// The package runs alone. Its services have real timeouts, and each has its own session, to which
// Linux may give as much CPU time as to all other tests together.
//
//zankv:test release alone norace
package install
