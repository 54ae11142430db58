// What the C files share.
#pragma once

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>

#include "libraries.h"
#include "run.h"

// A link is a member of a ring. A ring without members is a link to itself.
struct link {
	struct link *previous, *next;
};

static inline void link_insert(struct link *ring, struct link *link) {
	*link = (struct link){ring, ring->next};
	ring->next = ring->next->previous = link;
}

static inline void link_remove(struct link *link) {
	link->previous->next = link->next;
	link->next->previous = link->previous;
}

// Bytes that belong to a machine and count as its memory.
struct bytes {
	char *data;
	size_t size, capacity;
};

// A machine is a Lua state with Redis's libraries. One thread uses it at a time.
struct machine {
	struct zk_run run; // first, so that Go's pointer is also one to the machine
	lua_State *_Atomic L; // NULL before the first run
	bool failed;
	const char *code, *input;
	size_t code_size;
	struct bytes values, answer, output;
	struct zk_json_options json;
	uint64_t random;

	struct link blocks; // all the memory
	size_t used;
	size_t charged; // its part of the memory of all machines
	bool swollen; // it has had much memory
	size_t kept; // the memory that may stay between runs; 0 until the libraries are open

	_Atomic enum zk_outcome ending; // why the run has to end; ZK_DONE while it may go on
	atomic_bool abandonable;        // see zk_abandon
	sigjmp_buf escape;

	struct link watched; // the watchdog's lock guards this and the next two
	pthread_t thread;
	int64_t deadline;
};

static inline struct machine *zk_machine(lua_State *L) {
	void *m;
	lua_getallocf(L, &m);
	return m;
}

// zk_allow_abandon sets m->abandonable. Only a signal handler on the same thread reads it.
static inline void zk_allow_abandon(struct machine *m, bool allowed) {
	atomic_signal_fence(memory_order_seq_cst);
	atomic_store_explicit(&m->abandonable, allowed, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
}

// Keys of Lua's registry.
enum {
	ENVIRONMENT = 1, // the view of the global variables
	GLOBALS,         // the table behind it
	LOAD_GLOBALS,    // the table behind it while a library's code runs
	FUNCTIONS,       // compiled scripts, or the functions of a library, by id
};

// memory.c
void *zk_allocate(void *machine, void *block, size_t old_size, size_t size);
bool zk_crowds_others(struct machine *m);
void zk_free_all(struct machine *m);
void zk_return_memory(struct machine *m);
char *zk_reserve(struct machine *m, struct bytes *b, size_t more);
void zk_append(struct machine *m, struct bytes *b, const char *data, size_t size);

// watchdog.c
bool zk_start_watchdog(void);
void zk_watch(struct machine *m);
void zk_unwatch(struct machine *m);
void zk_end(struct machine *m, enum zk_outcome why);
void zk_hook(lua_State *L, lua_Debug *ar);
_Noreturn void zk_abandon(struct machine *m, enum zk_outcome why);
bool zk_stack_is_low(void);

// sandbox.c
void zk_open_sandbox(lua_State *L);
void zk_show_globals(lua_State *L, int key);

// guards.c
void zk_wrap(lua_State *L, const char *library, const char *name, lua_CFunction wrapper);
int zk_wrapped(lua_State *L);
void zk_guard_libraries(lua_State *L);
int zk_compile(lua_State *L, const char *code, size_t size, const char *name);

// brackets.c
int zk_load_nested_brackets(lua_State *L, const char *code, size_t size, const char *name);

// random.c
void zk_replace_random(lua_State *L);
void zk_seed(struct machine *m, uint32_t seed);

// redis.c
void zk_open_redis(lua_State *L, bool for_load);
size_t zk_ask(lua_State *L, enum zk_question question, int first);
int zk_raise(lua_State *L, const char *text);

// register.c
int zk_register_function(lua_State *L);

// resp_read.c
const char *zk_push_reply(lua_State *L, const char *resp);
void zk_push_error(lua_State *L, const char *text, size_t size);
void zk_wrap_in_table(lua_State *L, const char *field);

// resp_write.c
void zk_write_reply(lua_State *L);
