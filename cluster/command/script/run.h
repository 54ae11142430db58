// The interface between the Go and the C half of the package. Go never touches a Lua state, because
// a Lua error is a longjmp, which must not cross Go's frames. The halves exchange RESP instead.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum zk_job {
	ZK_COMPILE, // compile a script
	ZK_EVAL,    // run a script; compile it first, unless the machine knows its id
	ZK_LOAD,    // run a library's code; its functions get the ids 1, 2, 3 and so on
	ZK_CALL,    // call the function with the id
};

enum zk_outcome {
	ZK_DONE,    // the output is the reply
	ZK_FAILED,  // the output is the text of an error, and behind text_size its place, if any
	ZK_STOPPED, // the host's answer ended the run
	ZK_TIME,    // the run passed its time limit
	ZK_MEMORY,  // the run passed its memory limit
	ZK_CROWDED, // all machines together passed theirs
	ZK_KILLED,  // by zk_kill
};

// What a run asks of Go, through zkAsk.
enum zk_question {
	ZK_COMMAND,
	ZK_SHA1,
	ZK_LOG,
	ZK_SET_RESP,
	ZK_SET_REPL,
	ZK_MAY_CALL,
	ZK_REGISTER, // name, description, flags...
	ZK_DOUBLE,   // the reply for a number
};

// An argument of a question. It may be a text, a number, both or neither.
struct zk_value {
	const char *text; // NULL if there is none
	size_t size;
	double number;
	bool numeric;
};

// The settings and results of a machine's current run. Go reads and writes them directly.
struct zk_run {
	uintptr_t owner; // identifies the machine in questions
	enum zk_job job;
	uint64_t id;
	uint64_t tag; // for zk_kill
	int64_t nanoseconds;
	size_t memory;
	uint32_t seed;
	bool client_resp3, script_resp3;

	const char *output; // valid until the next run or zk_free
	size_t output_size, text_size;
	bool compiled; // the library's code has no syntax error
	bool worn;     // the state is unsound or large, so zk_free has to follow
};

// zk_new returns a machine, or NULL if memory or threads have run out.
struct zk_run *zk_new(void);

// zk_start does the run's job. The input is two arrays in RESP: the keys and the arguments.
enum zk_outcome zk_start(struct zk_run *run, const char *code, size_t code_size, const char *input);

// zk_kill ends the runs with a tag that have lasted for so long, and reports whether there are any.
bool zk_kill(uint64_t tag, int64_t nanoseconds);

// zk_free frees a machine, with the scripts and functions that it knows.
void zk_free(struct zk_run *run);

// The limit of all machines together, and their use, in bytes. A limit of 0 is none.
void zk_limit_all(size_t bytes);
size_t zk_used_by_all(void);

// machine.go exports these.
ptrdiff_t zkAsk(uintptr_t owner, unsigned question, struct zk_value *values, int count, char *room, size_t room_size);
void zkCopyAnswer(uintptr_t owner, char *room);
