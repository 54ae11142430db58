package command

import "bytes"

// A command that works in pages (Context.More) spans several events. Once it has begun, it can't end Elsewhere or
// with an ordinary error, because both promise that nothing was changed.

const partlyDone = "UNKNOWN the command was interrupted, and a part of it may have taken effect"

// Interrupted is the encoded reply to a command whose last page never takes effect, because its leader has changed.
const Interrupted = "-" + partlyDone + "\r\n"

// Interrupt ends a request that is Paged, instead of the outcome Elsewhere.
func (r *Request) Interrupt() {
	r.Discard(Unknown)
	r.Reply.Error(partlyDone)
}

// MayBeginAgain reports whether a request was interrupted, and can be sent to the next leader all the same.
func (r *Request) MayBeginAgain() bool {
	return r.Spec.BeginsAgain != nil && string(r.Reply.Buf) == Interrupted && r.Spec.BeginsAgain(r.Args)
}

// AdmitPages turns an error reply into UNKNOWN if the request is Paged.
func (r *Request) AdmitPages() {
	if !r.Paged || !r.Reply.IsError() {
		return
	}
	// Behind the semicolon, a refusal says that nothing was changed.
	reason, _, _ := bytes.Cut(bytes.TrimSpace(r.Reply.Buf[1:]), []byte(";"))
	text := partlyDone + ": " + string(reason)
	r.Reply.Buf = r.Reply.Buf[:0]
	r.Reply.Error(text)
}

// countsNothing is BeginsAgain for a command whose reply doesn't depend on its earlier pages.
func countsNothing([][]byte) bool { return true }

// addsWithoutLimit is BeginsAgain for XADD. A second run would use up its LIMIT again.
func addsWithoutLimit(args [][]byte) bool {
	c := Context{Args: args, Reply: new(Reply)}
	o, ok := c.addOptions(true)
	return ok && o.limit == 0
}
