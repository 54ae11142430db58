// Package sinkuri reads the URIs of changefeeds' sinks: options, logins, certificates, and names with
// placeholders.
//
// A URI is stored in etcd and shown to everybody who lists changefeeds. So it names the file or the
// environment variable that holds a secret, never the secret itself. An error shows the name of an
// unknown option, but not its value, which may be a password that somebody put there.
package sinkuri
