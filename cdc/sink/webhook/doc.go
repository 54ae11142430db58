// Package webhook sends changefeeds to an HTTP server of the user's.
//
// Model. Each partition sends its lines in batches, one POST request at a time. A batch is durable
// when the server has answered with a status of 2xx. Until then the same request is repeated, with
// pauses that grow to half a minute, or that the server asked for (Retry-After).
//
// A server can't be asked where its stream ends. So a new owner continues after the checkpoint that
// the registry has, and sends again what came after that. Each request names its first and last line
// by position, and the owner's epoch. README.md tells receivers what to do with them.
//
// Requests are signed as standardwebhooks.com describes, so receivers find a library for that.
//
// Redirections aren't followed: a POST request would lose its content, and the signature would go to
// a server that nobody named. Answers are read up to 64 KiB and never shown, because some servers
// answer with the request's headers.
package webhook
