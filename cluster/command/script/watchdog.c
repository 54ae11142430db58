// The time limit. One thread looks at the deadlines of all runs, so a run pays nothing for it.
//
// At the deadline it sets Lua's hook, which ends the run at its next instruction. A call of a
// library function, such as a pattern that backtracks, has no next instruction. So if the run still
// goes on one tick later, the watchdog sends a signal to its thread, whose handler abandons it.
#define _GNU_SOURCE
#include <signal.h>
#include <time.h>

#include "machine.h"

#define TICK_NANOSECONDS (50 * 1000 * 1000)
#define INTERRUPT (SIGRTMIN + 9)

// The C stack that a library function may use without calling zk_stack_is_low again.
#define STACK_RESERVE (640 << 10)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct link running = {&running, &running};
static bool started;

// A goroutine stays on its thread while it is in C, and also while C calls back into Go.
static _Thread_local struct machine *volatile current;
static _Thread_local uintptr_t stack_end;

static int64_t now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

// The first reason to end a run is the one that counts.
static void note(struct machine *m, enum zk_outcome why) {
	enum zk_outcome none = ZK_DONE;
	atomic_compare_exchange_strong(&m->ending, &none, why);
}

// zk_end makes the run end. Each further instruction raises an error, so pcall doesn't help.
// lua_sethook may be called while the state runs.
void zk_end(struct machine *m, enum zk_outcome why) {
	note(m, why);
	if (m->L) {
		lua_sethook(m->L, zk_hook, LUA_MASKCOUNT, 1);
	}
}

void zk_hook(lua_State *L, lua_Debug *ar) {
	(void)ar;
	if (zk_machine(L)->ending != ZK_DONE) {
		lua_pushnil(L);
		lua_error(L);
	}
}

// zk_abandon leaves the run wherever it is. The Lua state may then be half changed, and is only good
// for zk_free_all. Nothing else is harmed while m->abandonable is set: the thread is then in Lua, in
// our libraries, or in functions of libc that hold no lock and no memory. The flag is clear in the
// allocator and in Go.
void zk_abandon(struct machine *m, enum zk_outcome why) {
	zk_allow_abandon(m, false);
	note(m, why);
	siglongjmp(m->escape, 1);
}

// The signal may come late, when the thread has begun another run. That one isn't ending.
static void interrupted(int signal) {
	(void)signal;
	struct machine *m = current;
	if (m && m->ending != ZK_DONE && m->abandonable) {
		zk_abandon(m, ZK_TIME);
	}
}

// interrupt installs the handler only when it is needed, because the process may be somebody else's
// program. Go requires SA_ONSTACK. SA_NODEFER leaves the signal unblocked after the jump.
static void interrupt(struct machine *m) {
	struct sigaction action = {.sa_handler = interrupted, .sa_flags = SA_ONSTACK | SA_NODEFER | SA_RESTART};
	sigaction(INTERRUPT, &action, NULL);
	pthread_kill(m->thread, INTERRUPT);
}

static void *watch(void *unused) {
	for (;;) {
		nanosleep(&(struct timespec){.tv_nsec = TICK_NANOSECONDS}, NULL);
		pthread_mutex_lock(&lock);
		for (struct link *link = running.next; link != &running; link = link->next) {
			struct machine *m = (struct machine *)((char *)link - offsetof(struct machine, watched));
			if (now() < m->deadline) {
				continue;
			}
			if (m->ending == ZK_DONE) {
				zk_end(m, ZK_TIME);
			} else {
				interrupt(m);
			}
		}
		pthread_mutex_unlock(&lock);
	}
	return unused;
}

bool zk_kill(uint64_t tag, int64_t nanoseconds) {
	bool found = false;
	pthread_mutex_lock(&lock);
	for (struct link *link = running.next; link != &running; link = link->next) {
		struct machine *m = (struct machine *)((char *)link - offsetof(struct machine, watched));
		if (m->run.tag == tag && now() >= m->deadline - m->run.nanoseconds + nanoseconds) {
			zk_end(m, ZK_KILLED);
			m->deadline = now(); // the watchdog interrupts it if it goes on
			found = true;
		}
	}
	pthread_mutex_unlock(&lock);
	return found;
}

// zk_start_watchdog starts the thread, unless it runs. It lives as long as the process, and takes
// none of its signals.
bool zk_start_watchdog(void) {
	pthread_mutex_lock(&lock);
	if (!started) {
		sigset_t all, before;
		pthread_t thread;
		sigfillset(&all);
		pthread_sigmask(SIG_SETMASK, &all, &before);
		started = pthread_create(&thread, NULL, watch, NULL) == 0;
		pthread_sigmask(SIG_SETMASK, &before, NULL);
	}
	bool runs = started;
	pthread_mutex_unlock(&lock);
	return runs;
}

// prepare_thread finds the end of the stack, and unblocks the signal, in case the process inherited
// a mask.
static void prepare_thread(void) {
	stack_end = (uintptr_t)__builtin_frame_address(0) - 2 * STACK_RESERVE; // if libc doesn't know
	pthread_attr_t attributes;
	if (pthread_getattr_np(pthread_self(), &attributes) == 0) {
		void *lowest;
		size_t size;
		pthread_attr_getstack(&attributes, &lowest, &size);
		pthread_attr_destroy(&attributes);
		stack_end = (uintptr_t)lowest;
	}
	sigset_t signals;
	sigemptyset(&signals);
	sigaddset(&signals, INTERRUPT);
	pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
}

// zk_stack_is_low reports whether a recursion has to stop. Threads have 8 MiB by default, but only
// 2 MiB under `ulimit -s unlimited`.
bool zk_stack_is_low(void) {
	return (uintptr_t)__builtin_frame_address(0) < stack_end + STACK_RESERVE;
}

// zk_watch begins the time of a run on this thread.
void zk_watch(struct machine *m) {
	if (!stack_end) {
		prepare_thread();
	}
	current = m;
	int64_t deadline = now() + m->run.nanoseconds;
	pthread_mutex_lock(&lock);
	m->thread = pthread_self();
	m->deadline = deadline;
	link_insert(&running, &m->watched);
	pthread_mutex_unlock(&lock);
}

// After zk_unwatch, the watchdog doesn't touch the machine.
void zk_unwatch(struct machine *m) {
	pthread_mutex_lock(&lock);
	link_remove(&m->watched);
	pthread_mutex_unlock(&lock);
	current = NULL;
}
