// The library `redis`. Most of its functions pass their arguments to redis.go, and return its answer.
#include <string.h>

#include "machine.h"

// zk_raise raises an error in the form that redis.call uses.
int zk_raise(lua_State *L, const char *text) {
	zk_push_error(L, text, strlen(text));
	return lua_error(L);
}

// value_at returns an argument. Go writes the numbers of commands, because Lua's 14 digits are too few.
static struct zk_value value_at(lua_State *L, int index, enum zk_question question) {
	struct zk_value v = {0};
	bool is_number = lua_type(L, index) == LUA_TNUMBER;
	if (is_number || question != ZK_COMMAND) {
		v.numeric = lua_isnumber(L, index);
		v.number = lua_tonumber(L, index);
	}
	if (!is_number || question != ZK_COMMAND) {
		v.text = lua_tolstring(L, index, &v.size);
	}
	return v;
}

// zk_ask passes the stack from index first upwards to Go. It returns the size of the answer, which is
// a reply in m->answer, or nothing. If the run has to end, it raises an error.
size_t zk_ask(lua_State *L, enum zk_question question, int first) {
	struct machine *m = zk_machine(L);
	zk_hook(L, NULL);
	int count = lua_gettop(L) - first + 1;
	struct zk_value *values = (struct zk_value *)zk_reserve(m, &m->values, (size_t)count * sizeof *values);
	for (int i = 0; i < count; i++) {
		values[i] = value_at(L, first + i, question);
	}
	char *answer = zk_reserve(m, &m->answer, 0);
	zk_allow_abandon(m, false);
	ptrdiff_t size = zkAsk(m->run.owner, question, values, count, answer, m->answer.capacity);
	zk_allow_abandon(m, true);
	if (size < 0) {
		zk_end(m, ZK_STOPPED);
	}
	zk_hook(L, NULL);
	if ((size_t)size > m->answer.capacity) {
		answer = zk_reserve(m, &m->answer, (size_t)size);
		zk_allow_abandon(m, false);
		zkCopyAnswer(m->run.owner, answer);
		zk_allow_abandon(m, true);
	}
	return (size_t)size;
}

// ask returns Go's answer to the question in its upvalue, or raises it if it is an error.
static int ask(lua_State *L) {
	if (zk_ask(L, (enum zk_question)lua_tointeger(L, lua_upvalueindex(1)), 1) == 0) {
		return 0;
	}
	const char *answer = zk_machine(L)->answer.data;
	lua_settop(L, 0);
	zk_push_reply(L, answer);
	return answer[0] == '-' ? lua_error(L) : 1;
}

static int protected_call(lua_State *L) {
	if (zk_ask(L, ZK_COMMAND, 1) == 0) {
		return 0;
	}
	lua_settop(L, 0);
	zk_push_reply(L, zk_machine(L)->answer.data);
	return 1;
}

// has_one_string checks the arguments of error_reply and status_reply. If they are wrong, it pushes
// their result.
static bool has_one_string(lua_State *L) {
	static const char wrong[] = "wrong number or type of arguments";
	if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) {
		return true;
	}
	zk_push_error(L, wrong, sizeof wrong - 1);
	return false;
}

static int error_reply(lua_State *L) {
	if (has_one_string(L)) {
		const char *text = lua_tostring(L, 1);
		text = lua_pushfstring(L, "-%s", text + (text[0] == '-'));
		zk_push_error(L, text, strlen(text));
	}
	return 1;
}

static int status_reply(lua_State *L) {
	if (has_one_string(L)) {
		zk_wrap_in_table(L, "ok");
	}
	return 1;
}

static int return_nothing(lua_State *L) {
	(void)L;
	return 0;
}

static int return_false(lua_State *L) {
	lua_pushboolean(L, false);
	return 1;
}

static int return_true(lua_State *L) {
	lua_pushboolean(L, true);
	return 1;
}

static void set_question(lua_State *L, const char *name, enum zk_question question) {
	lua_pushinteger(L, question);
	lua_pushcclosure(L, ask, 1);
	lua_setfield(L, -2, name);
}

static void set_integer(lua_State *L, const char *name, int value) {
	lua_pushinteger(L, value);
	lua_setfield(L, -2, name);
}

// zk_open_redis pushes the library. A library's code gets a smaller one, which can register functions.
void zk_open_redis(lua_State *L, bool for_load) {
	lua_newtable(L);
	set_question(L, "log", ZK_LOG);
	set_integer(L, "LOG_DEBUG", 0);
	set_integer(L, "LOG_VERBOSE", 1);
	set_integer(L, "LOG_NOTICE", 2);
	set_integer(L, "LOG_WARNING", 3);
	set_integer(L, "REDIS_VERSION_NUM", 0x070400);
	lua_pushliteral(L, "7.4.0");
	lua_setfield(L, -2, "REDIS_VERSION");
	if (for_load) {
		lua_pushcfunction(L, zk_register_function);
		lua_setfield(L, -2, "register_function");
		return;
	}
	set_question(L, "call", ZK_COMMAND);
	set_question(L, "sha1hex", ZK_SHA1);
	set_question(L, "setresp", ZK_SET_RESP);
	set_question(L, "set_repl", ZK_SET_REPL);
	set_question(L, "acl_check_cmd", ZK_MAY_CALL);
	set_integer(L, "REPL_NONE", 0);
	set_integer(L, "REPL_AOF", 1);
	set_integer(L, "REPL_SLAVE", 2);
	set_integer(L, "REPL_REPLICA", 2);
	set_integer(L, "REPL_ALL", 3);
	static const luaL_Reg functions[] = {
		{"pcall", protected_call},    {"error_reply", error_reply}, {"status_reply", status_reply},
		{"breakpoint", return_false}, {"debug", return_nothing},    {"replicate_commands", return_true},
		{0},
	};
	luaL_register(L, NULL, functions);
}
