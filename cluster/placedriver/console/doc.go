// Package console serves the web pages of a placement driver.
//
// The pages are rendered on the server, from the driver's picture of the cluster and from what the data
// nodes answer. A small script repeats the request of a page, and appends the rows of the live view.
//
// Invariants:
//
//  1. It only reads. A remedy is shown as a command for the user to run.
//  2. A page with keys, values or sinks' addresses is about one namespace, and Driver.MayRead comes before
//     the first question to a node. The nodes may trust the driver more than the user. Without MayRead,
//     the overview shows no more of changefeeds and links than the nodes' metrics do.
//  3. Users' bytes reach a page only through html/template, and a command only through package shell.
//     The content security policy admits nothing but this package's own files.
//  4. A page names whatever it couldn't read, and calls a cluster healthy only if the driver's verdict
//     and the Doctor do.
//  5. Another cluster gets neither the token nor a visitor's login.
//  6. Memory is bounded: an hour of samples, and a few readers of the change stream.
//
// Concurrency: handlers may run at any time. Run is the only writer of the samples and of the doctor's results.
package console
