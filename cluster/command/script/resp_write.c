// From a script's result to RESP, in m->output. No metamethod is called, so no script runs meanwhile.
#include <string.h>

#include "machine.h"

static void put(struct machine *m, const char *text) { zk_append(m, &m->output, text, strlen(text)); }

// put_integer writes a line of a kind and a number.
static void put_integer(struct machine *m, char kind, int64_t n) {
	char line[24], *end = line + sizeof line, *at = end;
	*--at = '\n';
	*--at = '\r';
	uint64_t rest = n < 0 ? -(uint64_t)n : (uint64_t)n;
	do {
		*--at = (char)('0' + rest % 10);
	} while (rest /= 10);
	if (n < 0) {
		*--at = '-';
	}
	*--at = kind;
	zk_append(m, &m->output, at, (size_t)(end - at));
}

// put_flat writes a text and ends the line. Line breaks in it, which would break the framing, become
// blanks.
static void put_flat(struct machine *m, const char *text, size_t size) {
	char *to = zk_reserve(m, &m->output, size);
	for (size_t i = 0; i < size; i++) {
		to[i] = text[i] == '\r' || text[i] == '\n' ? ' ' : text[i];
	}
	m->output.size += size;
	put(m, "\r\n");
}

// put_string writes the string on top of the stack, and ends the line.
static void put_string(lua_State *L, struct machine *m) {
	size_t size;
	const char *text = lua_tolstring(L, -1, &size);
	zk_append(m, &m->output, text, size);
	put(m, "\r\n");
}

static void put_null(struct machine *m) { put(m, m->run.client_resp3 ? "_\r\n" : "$-1\r\n"); }

static void put_boolean(struct machine *m, bool value) {
	if (m->run.script_resp3 && m->run.client_resp3) {
		put(m, value ? "#t\r\n" : "#f\r\n");
	} else if (value || m->run.script_resp3) {
		put_integer(m, ':', value);
	} else {
		put_null(m);
	}
}

// has_field pushes a field of the table on top of the stack, if its value has the type.
static bool has_field(lua_State *L, const char *name, int type) {
	lua_pushstring(L, name);
	lua_rawget(L, -2);
	if (lua_type(L, -1) == type) {
		return true;
	}
	lua_pop(L, 1);
	return false;
}

// put_verbatim writes the table on top of the stack as a verbatim string, or pops it if it isn't one.
static bool put_verbatim(lua_State *L, struct machine *m) {
	int below = lua_gettop(L) - 1;
	char format[] = "   :";
	bool has_format = has_field(L, "format", LUA_TSTRING);
	if (has_format) {
		memcpy(format, lua_tostring(L, -1), strnlen(lua_tostring(L, -1), 3));
		lua_pop(L, 1);
	}
	if (!has_format || !has_field(L, "string", LUA_TSTRING)) {
		lua_settop(L, below);
		return false;
	}
	int64_t size = (int64_t)lua_objlen(L, -1);
	if (m->run.client_resp3) {
		put_integer(m, '=', size + 4);
		put(m, format);
	} else {
		put_integer(m, '$', size);
	}
	put_string(L, m);
	return true;
}

// put_scalar writes the table on top of the stack, if it stands for a reply without parts.
static bool put_scalar(lua_State *L, struct machine *m) {
	if (has_field(L, "err", LUA_TSTRING)) {
		const char *text = lua_tostring(L, -1);
		size_t size = strlen(text);
		while (size > 0 && strchr("\r\n", text[size - 1])) {
			size--;
		}
		put(m, "-");
		put_flat(m, text, size);
	} else if (has_field(L, "ok", LUA_TSTRING)) {
		put(m, "+");
		put_flat(m, lua_tostring(L, -1), strlen(lua_tostring(L, -1)));
	} else if (has_field(L, "double", LUA_TNUMBER)) {
		size_t size = zk_ask(L, ZK_DOUBLE, lua_gettop(L));
		zk_append(m, &m->output, m->answer.data, size);
	} else if (has_field(L, "big_number", LUA_TSTRING)) {
		if (m->run.client_resp3) {
			put(m, "(");
		} else {
			put_integer(m, '$', (int64_t)lua_objlen(L, -1));
		}
		put_flat(m, lua_tostring(L, -1), lua_objlen(L, -1));
	} else {
		return has_field(L, "verbatim_string", LUA_TTABLE) && put_verbatim(L, m);
	}
	return true;
}

// put_pairs writes the table on top of the stack as a map, or its keys as a set.
static void put_pairs(lua_State *L, struct machine *m, bool is_set) {
	int64_t count = 0;
	for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
		count++;
	}
	if (m->run.client_resp3) {
		put_integer(m, is_set ? '~' : '%', count);
	} else {
		put_integer(m, '*', is_set ? count : 2 * count);
	}
	for (lua_pushnil(L); lua_next(L, -2);) {
		lua_pushvalue(L, -2);
		zk_write_reply(L);
		if (is_set) {
			lua_pop(L, 1);
		} else {
			zk_write_reply(L);
		}
	}
}

// put_array writes the elements of the table on top of the stack, up to the first nil.
static void put_array(lua_State *L, struct machine *m) {
	int count = 0;
	for (; lua_rawgeti(L, -1, count + 1), !lua_isnil(L, -1); count++) {
		lua_pop(L, 1);
	}
	lua_pop(L, 1);
	put_integer(m, '*', count);
	for (int i = 1; i <= count; i++) {
		lua_rawgeti(L, -1, i);
		zk_write_reply(L);
	}
}

static void put_table(lua_State *L, struct machine *m) {
	if (!lua_checkstack(L, 4) || zk_stack_is_low()) {
		put(m, "-ERR reached lua stack limit\r\n");
	} else if (put_scalar(L, m)) {
		return;
	} else if (has_field(L, "map", LUA_TTABLE)) {
		put_pairs(L, m, false);
	} else if (has_field(L, "set", LUA_TTABLE)) {
		put_pairs(L, m, true);
	} else {
		put_array(L, m);
	}
}

// zk_write_reply pops a value and writes it.
void zk_write_reply(lua_State *L) {
	struct machine *m = zk_machine(L);
	int below = lua_gettop(L) - 1;
	switch (lua_type(L, -1)) {
	case LUA_TSTRING:
		put_integer(m, '$', (int64_t)lua_objlen(L, -1));
		put_string(L, m);
		break;
	case LUA_TNUMBER:
		put_integer(m, ':', zk_truncate(lua_tonumber(L, -1)));
		break;
	case LUA_TBOOLEAN:
		put_boolean(m, lua_toboolean(L, -1));
		break;
	case LUA_TTABLE:
		put_table(L, m);
		break;
	default:
		put_null(m);
	}
	lua_settop(L, below);
}
