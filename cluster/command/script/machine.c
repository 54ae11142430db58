// One run of a machine, from its start to its output.
#include <stdlib.h>
#include <string.h>

#include "machine.h"

// What a machine may keep between runs, beyond what its library needed at first: compiled scripts,
// the variables of functions, and buffers.
#define KEPT_BYTES (8 << 20)

struct zk_json_options *zk_json_options(lua_State *L) { return &zk_machine(L)->json; }

static void output_text(lua_State *L, const char *text) {
	struct machine *m = zk_machine(L);
	zk_append(m, &m->output, text, strlen(text));
}

// fail makes the run fail with a text.
static void fail(lua_State *L, const char *text) {
	struct machine *m = zk_machine(L);
	m->output.size = 0;
	output_text(L, text);
	m->run.text_size = m->output.size;
	m->failed = true;
}

// text_of_error returns the text of the error at index 1, which may be any value.
static const char *text_of_error(lua_State *L) {
	if (lua_istable(L, 1)) {
		lua_pushliteral(L, "err");
		lua_rawget(L, 1);
		return lua_isstring(L, -1) ? lua_tostring(L, -1) : "ERR unknown error";
	}
	lua_rawgeti(L, LUA_REGISTRYINDEX, GLOBALS);
	lua_getfield(L, -1, "tostring");
	lua_pushvalue(L, 1);
	lua_call(L, 1, 1);
	return lua_pushfstring(L, "ERR %s", lua_tostring(L, -1));
}

// describe is the error handler. It runs before the stack is unwound, so it can name the place.
static int describe(lua_State *L) {
	fail(L, text_of_error(L));
	lua_Debug at;
	bool found = lua_getstack(L, 1, &at) && lua_getinfo(L, "Sl", &at);
	if (found && strcmp(at.what, "C") == 0) {
		found = lua_getstack(L, 2, &at) && lua_getinfo(L, "Sl", &at);
	}
	if (found) {
		output_text(L, lua_pushfstring(L, "%s:%d", at.source, at.currentline));
	}
	return 0;
}

// call calls the function below its arguments, and reports whether its result is on the stack.
static bool call(lua_State *L, int arguments) {
	int handler = lua_gettop(L) - arguments;
	lua_pushcfunction(L, describe);
	lua_insert(L, handler);
	int status = lua_pcall(L, arguments, 1, handler);
	if (status != 0 && status != LUA_ERRRUN) { // the handler didn't run to its end
		fail(L, lua_pushfstring(L, "ERR %s", lua_tostring(L, -1)));
	}
	return status == 0 && zk_machine(L)->ending == ZK_DONE;
}

// compile pushes the function of the run's code, and reports whether there is one.
static bool compile(lua_State *L, const char *name) {
	struct machine *m = zk_machine(L);
	if (zk_compile(L, m->code, m->code_size, name) == 0) {
		return true;
	}
	fail(L, lua_tostring(L, -1));
	return false;
}

// push_function pushes the script or the library's function that has the run's id. It compiles a
// script that the machine doesn't know.
static bool push_function(lua_State *L) {
	lua_Number id = (lua_Number)zk_machine(L)->run.id;
	lua_rawgeti(L, LUA_REGISTRYINDEX, FUNCTIONS);
	int functions = lua_gettop(L);
	lua_pushnumber(L, id);
	lua_rawget(L, functions);
	if (!lua_isnil(L, -1)) {
		return true;
	}
	if (!compile(L, "@user_script")) {
		return false;
	}
	lua_pushnumber(L, id);
	lua_pushvalue(L, -2);
	lua_rawset(L, functions);
	return true;
}

static void push_input(lua_State *L) { zk_push_reply(L, zk_push_reply(L, zk_machine(L)->input)); }

// set_arguments pops the values of KEYS and ARGV.
static void set_arguments(lua_State *L) {
	lua_rawgeti(L, LUA_REGISTRYINDEX, GLOBALS);
	lua_insert(L, -3);
	lua_setfield(L, -3, "ARGV");
	lua_setfield(L, -2, "KEYS");
	lua_pop(L, 1);
}

static void eval(lua_State *L) {
	if (!push_function(L)) {
		return;
	}
	lua_pushvalue(L, LUA_GLOBALSINDEX);
	lua_setfenv(L, -2); // undoes a former run's setfenv(1)
	push_input(L);
	set_arguments(L);
	if (call(L, 0)) {
		zk_write_reply(L);
	}
	lua_settop(L, 0);
	lua_settop(L, 2);
	set_arguments(L);
}

static void load(lua_State *L) {
	if (!compile(L, "@user_function")) {
		return;
	}
	zk_machine(L)->run.compiled = true;
	zk_show_globals(L, LOAD_GLOBALS);
	call(L, 0);
	zk_show_globals(L, GLOBALS);
}

// reset undoes what a former run may have changed in the state.
static void reset(lua_State *L) {
	struct machine *m = zk_machine(L);
	m->json = zk_json_defaults;
	zk_seed(m, m->run.seed);
	lua_rawgeti(L, LUA_REGISTRYINDEX, ENVIRONMENT);
	lua_replace(L, LUA_GLOBALSINDEX); // setfenv(0) changes it
	lua_gc(L, LUA_GCSETPAUSE, 200);
	// Each step is a whole collection. Small steps fall far behind a script with large strings.
	lua_gc(L, LUA_GCSETSTEPMUL, 0);
}

static int work(lua_State *L) {
	struct machine *m = zk_machine(L);
	if (!m->kept) {
		zk_open_sandbox(L);
		m->kept = KEPT_BYTES;
	}
	reset(L);
	switch (m->run.job) {
	case ZK_COMPILE:
		push_function(L);
		break;
	case ZK_EVAL:
		eval(L);
		break;
	case ZK_LOAD:
		load(L);
		m->kept += m->used;
		break;
	case ZK_CALL:
		push_function(L);
		push_input(L);
		if (call(L, 2)) {
			zk_write_reply(L);
		}
		break;
	}
	lua_settop(L, 0);
	// The factor keeps a machine that is nearly full from collecting after each run.
	if (m->used > 2 * m->kept || zk_crowds_others(m)) {
		lua_gc(L, LUA_GCCOLLECT, 0);
		m->run.worn = m->used > m->kept;
	}
	return 0;
}

struct zk_run *zk_new(void) {
	struct machine *m = zk_start_watchdog() ? calloc(1, sizeof *m) : NULL;
	if (!m) {
		return NULL;
	}
	m->blocks = (struct link){&m->blocks, &m->blocks};
	return &m->run;
}

enum zk_outcome zk_start(struct zk_run *run, const char *code, size_t code_size, const char *input) {
	struct machine *m = (struct machine *)run;
	m->code = code;
	m->code_size = code_size;
	m->input = input;
	m->ending = ZK_DONE;
	m->failed = false;
	m->output.size = 0;
	run->worn = run->script_resp3 = run->compiled = false;
	if (m->L) {
		lua_sethook(m->L, NULL, 0, 0);
	}
	zk_watch(m);
	if (sigsetjmp(m->escape, 0) == 0) {
		zk_allow_abandon(m, true);
		if (!m->L) {
			m->L = lua_newstate(zk_allocate, m);
		}
		// The script's own errors are caught further inside. What remains is a block too large for Lua.
		if (lua_cpcall(m->L, work, NULL) != 0) {
			zk_abandon(m, ZK_MEMORY);
		}
		zk_allow_abandon(m, false);
	} else {
		run->worn = true;
	}
	zk_unwatch(m);
	if (!run->worn) {
		zk_return_memory(m);
	}
	m->code = m->input = NULL; // Go's memory
	run->output = m->output.data;
	run->output_size = m->output.size;
	return m->ending != ZK_DONE ? m->ending : m->failed ? ZK_FAILED : ZK_DONE;
}

void zk_free(struct zk_run *run) {
	zk_free_all((struct machine *)run);
	free(run);
}
