// Package console tests the placement driver's web pages in headless Chromium, against real clusters. It has
// only tests.
//
// The tests prepare the clusters, and testdata/browse.js drives the browser. With SCREENSHOTS set to a
// directory, it leaves a picture of each page there.
//
//zankv:test release norace
package console
