// Redis allows "[[" inside a long string or comment that began with "[[". The distributions' Lua refuses
// that, but only for brackets without "=". So such code gets brackets with "=".
#include <string.h>

#include "machine.h"

// equals counts the "=" at p.
static size_t equals(const char *p, const char *end) {
	size_t n = 0;
	while (p + n < end && p[n] == '=') {
		n++;
	}
	return n;
}

// is_bracket reports whether p is at a long bracket of this level, made of "[" or "]".
static bool is_bracket(const char *p, const char *end, char bracket, size_t level) {
	return (size_t)(end - p) >= level + 2 && p[0] == bracket && p[level + 1] == bracket && equals(p + 1, end) == level;
}

// behind_token returns the end of a quoted string or of a comment's line that begins at p, or else p + 1.
static const char *behind_token(const char *p, const char *end) {
	if (*p == '"' || *p == '\'') {
		char quote = *p++;
		while (p < end && *p != quote) {
			p += *p == '\\' && p + 1 < end ? 2 : 1;
		}
		return p < end ? p + 1 : end;
	}
	if (end - p < 2 || p[0] != '-' || p[1] != '-') {
		return p + 1;
	}
	p += 2;
	if (p < end && !is_bracket(p, end, '[', equals(p + 1, end))) {
		while (p < end && *p != '\n' && *p != '\r') {
			p++;
		}
	}
	return p;
}

static void add_bracket(struct zk_buffer *b, char bracket, size_t level) {
	zk_buffer_byte(b, (unsigned char)bracket);
	memset(zk_buffer_room(b, level), '=', level);
	b->length += level;
	zk_buffer_byte(b, (unsigned char)bracket);
}

// unused_level returns a level of which the code has no bracket.
static size_t unused_level(const char *p, const char *end) {
	size_t level = 1;
	for (; p < end; p++) {
		if ((*p == '[' || *p == ']') && equals(p + 1, end) >= level) {
			level = equals(p + 1, end) + 1;
		}
	}
	return level;
}

// push_raised pushes the code with long brackets of the unused level for those without "=".
static void push_raised(lua_State *L, const char *code, const char *end, size_t unused) {
	struct zk_buffer b;
	zk_buffer_open(L, &b);
	for (const char *p = code, *next; p < end; p = next) {
		size_t level = *p == '[' ? equals(p + 1, end) : 0;
		if (!is_bracket(p, end, '[', level)) {
			next = behind_token(p, end);
			zk_buffer_add(&b, p, (size_t)(next - p));
			continue;
		}
		p += level + 2;
		for (next = p; next < end && !is_bracket(next, end, ']', level);) {
			next++;
		}
		add_bracket(&b, '[', level ? level : unused);
		zk_buffer_add(&b, p, (size_t)(next - p));
		if (next < end) {
			add_bracket(&b, ']', level ? level : unused);
			next += level + 2;
		}
	}
	zk_buffer_push(&b);
}

// lower pushes the error on top of the stack with the brackets that the script has written.
static void lower(lua_State *L, const char *written, size_t unused) {
	const char *error = lua_tostring(L, -1);
	struct zk_buffer raised;
	zk_buffer_open(L, &raised);
	add_bracket(&raised, written[0], unused);
	zk_buffer_byte(&raised, 0);
	luaL_gsub(L, error, raised.data, written);
}

// zk_load_nested_brackets is luaL_loadbuffer for such code. It leaves more values below its result.
int zk_load_nested_brackets(lua_State *L, const char *code, size_t size, const char *name) {
	luaL_checkstack(L, 2 * LUA_MINSTACK, "too many arguments");
	size_t unused = unused_level(code, code + size);
	push_raised(L, code, code + size, unused);
	int status = luaL_loadbuffer(L, lua_tostring(L, -1), lua_objlen(L, -1), name);
	if (status != 0) {
		lower(L, "[[", unused);
		lower(L, "]]", unused);
	}
	return status;
}
