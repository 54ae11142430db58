// Package backupdir finds and checks the backups in a folder, and writes files so that they
// survive a crash.
package backupdir
