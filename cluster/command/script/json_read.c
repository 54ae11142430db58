// The decoder of cjson. Like Redis, it also reads numbers that JSON doesn't allow, such as "inf"
// and "0x10".
//
// Lua ends each string with a zero byte, and a zero byte ends the text. No function here looks
// past a byte that it has not found to be something else, so none reads past the input.

#include <stdlib.h>
#include <strings.h>

#include "libraries.h"

enum token {
	// Reading one of the first four pushes its value.
	STRING, NUMBER, BOOLEAN, NULL_VALUE,
	OBJECT, OBJECT_END, ARRAY, ARRAY_END, COLON, COMMA, END,
	BAD_TOKEN, BAD_NUMBER, BAD_ESCAPE, BAD_UNICODE, OPEN_STRING,
};

// token_names are for error messages.
static const char *const token_names[] = {
	[STRING] = "T_STRING", [NUMBER] = "T_NUMBER", [BOOLEAN] = "T_BOOLEAN", [NULL_VALUE] = "T_NULL",
	[OBJECT] = "T_OBJ_BEGIN", [OBJECT_END] = "T_OBJ_END", [ARRAY] = "T_ARR_BEGIN", [ARRAY_END] = "T_ARR_END",
	[COLON] = "T_COLON", [COMMA] = "T_COMMA", [END] = "T_END",
	[BAD_TOKEN] = "invalid token", [BAD_NUMBER] = "invalid number", [BAD_ESCAPE] = "invalid escape code",
	[BAD_UNICODE] = "invalid unicode escape code", [OPEN_STRING] = "unexpected end of string",
};

struct reader {
	lua_State *L;
	struct zk_json_options options;
	const char *text, *at;
	enum token token;           // the last one read
	const char *token_at;       // its start, or the fault in it
	struct zk_buffer unescaped; // for a string with escapes
};

// code_unit returns the value of "\uXXXX", or -1.
static int code_unit(const char *s) {
	if (s[0] != '\\' || s[1] != 'u')
		return -1;
	int unit = 0;
	for (int i = 2; i < 6; i++) {
		int lower = s[i] | 0x20;
		if (zk_is_digit(s[i]))
			unit = unit * 16 + s[i] - '0';
		else if (lower >= 'a' && lower <= 'f')
			unit = unit * 16 + lower - 'a' + 10;
		else
			return -1;
	}
	return unit;
}

static void add_utf8(struct zk_buffer *b, int code) {
	static const unsigned char first[] = {0, 0xc0, 0xe0, 0xf0};
	int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
	zk_buffer_byte(b, first[more] | code >> 6 * more);
	while (more-- > 0)
		zk_buffer_byte(b, 0x80 | (code >> 6 * more & 0x3f));
}

// read_unicode reads "\uXXXX" or a pair of surrogates. If they are invalid, it doesn't advance.
static bool read_unicode(struct reader *r) {
	int code = code_unit(r->at);
	if (code < 0 || (code & 0xfc00) == 0xdc00)
		return false;
	if ((code & 0xfc00) == 0xd800) {
		int low = code_unit(r->at + 6);
		if (low < 0 || (low & 0xfc00) != 0xdc00)
			return false;
		code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
		r->at += 6;
	}
	r->at += 6;
	add_utf8(&r->unescaped, code);
	return true;
}

// read_escape reads a backslash and one character. If that is invalid, it doesn't advance.
static bool read_escape(struct reader *r) {
	static const char meanings[256] = {
		['"'] = '"', ['\\'] = '\\', ['/'] = '/', ['b'] = '\b', ['t'] = '\t', ['n'] = '\n', ['f'] = '\f', ['r'] = '\r',
	};
	char c = meanings[(unsigned char)r->at[1]];
	if (c == 0)
		return false;
	zk_buffer_byte(&r->unescaped, c);
	r->at += 2;
	return true;
}

static enum token fault(struct reader *r, enum token why) {
	r->token_at = r->at;
	return why;
}

static enum token read_string(struct reader *r) {
	r->at++;
	r->unescaped.length = 0;
	for (;;) {
		const char *plain = r->at;
		size_t length = strcspn(plain, "\"\\");
		r->at += length;
		if (*r->at == 0)
			return fault(r, OPEN_STRING);
		if (*r->at == '"' && r->unescaped.length == 0) {
			lua_pushlstring(r->L, plain, length);
			break;
		}
		zk_buffer_add(&r->unescaped, plain, length);
		if (*r->at == '"') {
			zk_buffer_push(&r->unescaped);
			break;
		}
		bool unicode = r->at[1] == 'u';
		if (!(unicode ? read_unicode(r) : read_escape(r)))
			return fault(r, unicode ? BAD_UNICODE : BAD_ESCAPE);
	}
	r->at++;
	return STRING;
}

// invalid_number reports whether a text begins with a number that JSON doesn't allow.
static bool invalid_number(const char *s) {
	if (*s == '+')
		return true;
	s += *s == '-';
	if (*s == '0')
		return s[1] == 'x' || s[1] == 'X' || zk_is_digit(s[1]);
	return strncasecmp(s, "inf", 3) == 0 || strncasecmp(s, "nan", 3) == 0;
}

// read_integer reads a number of up to 15 digits, which a double holds exactly. It is much faster
// than strtod.
static bool read_integer(struct reader *r) {
	bool negative = *r->at == '-';
	const char *digits = r->at + negative, *s = digits;
	int64_t n = 0;
	while (zk_is_digit(*s) && s - digits < 15)
		n = n * 10 + (*s++ - '0');
	if (s == digits || zk_is_digit(*s) || *s == '.' || (*s | 0x20) == 'e' || (*s | 0x20) == 'x')
		return false;
	lua_pushnumber(r->L, negative ? -(double)n : (double)n);
	r->at = s;
	return true;
}

static enum token read_number(struct reader *r) {
	if (!r->options.decode_invalid && invalid_number(r->at))
		return BAD_NUMBER;
	if (read_integer(r))
		return NUMBER;
	char *end;
	double n = strtod(r->at, &end);
	if (end == r->at)
		return BAD_NUMBER;
	lua_pushnumber(r->L, n);
	r->at = end;
	return NUMBER;
}

// skip advances over a word if it comes next.
static bool skip(struct reader *r, const char *word) {
	if (strncmp(r->at, word, strlen(word)) != 0)
		return false;
	r->at += strlen(word);
	return true;
}

static enum token read_token(struct reader *r) {
	static const enum token marks[256] = {
		['{'] = OBJECT, ['}'] = OBJECT_END, ['['] = ARRAY, [']'] = ARRAY_END, [':'] = COLON, [','] = COMMA,
	};
	char c = *r->at;
	if (marks[(unsigned char)c] != 0) {
		r->at++;
		return marks[(unsigned char)c];
	}
	if (c == 0)
		return END;
	if (c == '"')
		return read_string(r);
	if (c == '-' || zk_is_digit(c))
		return read_number(r);
	if (skip(r, c == 't' ? "true" : "false")) {
		lua_pushboolean(r->L, c == 't');
		return BOOLEAN;
	}
	if (skip(r, "null")) {
		lua_pushlightuserdata(r->L, NULL);
		return NULL_VALUE;
	}
	return r->options.decode_invalid && invalid_number(r->at) ? read_number(r) : BAD_TOKEN;
}

ZK_LEAF static enum token next(struct reader *r) {
	while (*r->at == ' ' || *r->at == '\t' || *r->at == '\n' || *r->at == '\r')
		r->at++;
	r->token_at = r->at;
	return r->token = read_token(r);
}

static void expected(struct reader *r, const char *what) {
	int character = (int)(r->token_at - r->text) + 1;
	luaL_error(r->L, "Expected %s but found %s at character %d", what, token_names[r->token], character);
}

static void read_value(struct reader *r, int depth);

static void read_object(struct reader *r, int depth) {
	if (next(r) == OBJECT_END)
		return;
	for (;; next(r)) {
		if (r->token != STRING)
			expected(r, "object key string");
		if (next(r) != COLON)
			expected(r, "colon");
		next(r);
		read_value(r, depth);
		lua_rawset(r->L, -3);
		if (next(r) == OBJECT_END)
			return;
		if (r->token != COMMA)
			expected(r, "comma or object end");
	}
}

static void read_array(struct reader *r, int depth) {
	if (next(r) == ARRAY_END)
		return;
	for (int i = 1;; i++, next(r)) {
		read_value(r, depth);
		lua_rawseti(r->L, -2, i);
		if (next(r) == ARRAY_END)
			return;
		if (r->token != COMMA)
			expected(r, "comma or array end");
	}
}

// read_value completes the value that begins with the last token, and leaves it at the top of the
// stack. depth is the number of tables around it.
static void read_value(struct reader *r, int depth) {
	if (r->token <= NULL_VALUE)
		return;
	if (r->token != OBJECT && r->token != ARRAY)
		expected(r, "value");
	// The three slots are for the table, a key, and a value or the growing buffer.
	if (++depth > r->options.decode_depth || depth > ZK_MAX_NESTING || !lua_checkstack(r->L, 3))
		luaL_error(r->L, "Found too many nested data structures (%d) at character %d", depth, (int)(r->at - r->text));
	lua_newtable(r->L);
	if (r->token == OBJECT)
		read_object(r, depth);
	else
		read_array(r, depth);
}

int zk_json_decode(lua_State *L) {
	luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
	size_t length;
	struct reader r;
	r.L = L;
	r.options = *zk_json_options(L);
	r.text = r.at = zk_check_input(L, 1, &length);
	if (length >= 2 && (r.text[0] == 0 || r.text[1] == 0))
		luaL_error(L, "JSON parser does not support UTF-16 or UTF-32");
	zk_buffer_open(L, &r.unescaped);
	next(&r);
	read_value(&r, 0);
	if (next(&r) != END)
		expected(&r, "the end");
	return 1;
}
