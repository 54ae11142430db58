package script

import (
	"fmt"
	"slices"
)

// checker checks a script's syntax. gopher-lua's parser would report an error in other words, and
// it accepts parts of later versions of Lua.
type checker struct {
	lexer
	token  token
	ahead  *token
	last   int // line of the token before
	levels int
	loops  int  // loops around the statement, within its function
	varies bool // the function takes "..."
}

// maxLevels is the C implementation's limit of nested expressions and blocks.
const maxLevels = 200

// checkSyntax returns the error of the C implementation for a script with a wrong syntax.
func checkSyntax(code string) (fault *syntaxFault) {
	defer func() {
		if p := recover(); p != nil {
			f, ok := p.(syntaxFault)
			if !ok {
				panic(p)
			}
			fault = &f
		}
	}()
	c := checker{lexer: lexer{in: code, line: 1}, varies: true}
	c.advance()
	c.block()
	c.expect(endToken)
	return nil
}

func (c *checker) advance() {
	c.last = c.line
	if c.ahead != nil {
		c.token, c.ahead = *c.ahead, nil
		return
	}
	c.token = c.lexer.next()
}

func (c *checker) wrong(why string) { c.fail(why, c.token.text) }

func (c *checker) is(kind string) bool { return c.token.kind == kind }

func (c *checker) accept(kind string) bool {
	if c.is(kind) {
		c.advance()
		return true
	}
	return false
}

func (c *checker) expect(kind string) {
	if !c.is(kind) {
		c.wrong("'" + kind + "' expected")
	}
	if kind != endToken {
		c.advance()
	}
}

// closes expects the end of what begins at a line.
func (c *checker) closes(kind, begin string, line int) {
	if !c.is(kind) && line != c.line {
		c.wrong(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", kind, begin, line))
	}
	c.expect(kind)
}

func (c *checker) enter() {
	if c.levels++; c.levels > maxLevels {
		panic(syntaxFault{c.line, "chunk has too many syntax levels"})
	}
}

var blockEnds = []string{"else", "elseif", "end", "until", endToken}

func (c *checker) block() {
	c.enter()
	for !slices.Contains(blockEnds, c.token.kind) {
		last := c.is("return") || c.is("break")
		c.statement()
		c.accept(";")
		if last {
			break
		}
	}
	c.levels--
}

func (c *checker) loop() {
	c.loops++
	c.block()
	c.loops--
}

func (c *checker) statement() {
	line := c.line
	begin := c.token.kind
	switch begin {
	case "if":
		c.conditional(line)
	case "while":
		c.advance()
		c.expression()
		c.expect("do")
		c.loop()
		c.closes("end", begin, line)
	case "do":
		c.advance()
		c.block()
		c.closes("end", begin, line)
	case "for":
		c.forLoop(line)
	case "repeat":
		c.advance()
		c.loop()
		c.closes("until", begin, line)
		c.expression()
	case "function":
		c.advance()
		c.expect(nameToken)
		for c.accept(".") {
			c.expect(nameToken)
		}
		if c.accept(":") {
			c.expect(nameToken)
		}
		c.function(line)
	case "local":
		c.advance()
		c.local(line)
	case "return":
		c.advance()
		if !slices.Contains(blockEnds, c.token.kind) && !c.is(";") {
			c.expressions()
		}
	case "break":
		c.advance()
		if c.loops == 0 {
			c.wrong("no loop to break")
		}
	default:
		c.assignment()
	}
}

func (c *checker) conditional(line int) {
	for first := true; first || c.is("elseif"); first = false {
		c.advance()
		c.expression()
		c.expect("then")
		c.block()
	}
	if c.accept("else") {
		c.block()
	}
	c.closes("end", "if", line)
}

func (c *checker) forLoop(line int) {
	c.advance()
	c.expect(nameToken)
	switch c.token.kind {
	case "=":
		c.advance()
		c.expression()
		c.expect(",")
		c.expression()
		if c.accept(",") {
			c.expression()
		}
	case ",", "in":
		for c.accept(",") {
			c.expect(nameToken)
		}
		c.expect("in")
		c.expressions()
	default:
		c.wrong("'=' or 'in' expected")
	}
	c.expect("do")
	c.loop()
	c.closes("end", "for", line)
}

func (c *checker) local(line int) {
	if c.accept("function") {
		c.expect(nameToken)
		c.function(line)
		return
	}
	c.expect(nameToken)
	for c.accept(",") {
		c.expect(nameToken)
	}
	if c.accept("=") {
		c.expressions()
	}
}

// function checks parameters and body.
func (c *checker) function(line int) {
	loops, varies := c.loops, c.varies
	c.loops, c.varies = 0, false
	c.expect("(")
	for more := !c.is(")"); more; more = c.accept(",") {
		if c.varies = c.accept("..."); c.varies {
			break
		}
		if !c.is(nameToken) {
			c.wrong("<name> or '...' expected")
		}
		c.advance()
	}
	c.expect(")")
	c.block()
	c.closes("end", "function", line)
	c.loops, c.varies = loops, varies
}

// assignment checks a call or an assignment.
func (c *checker) assignment() {
	called := c.suffixed()
	if called {
		return
	}
	for c.accept(",") {
		if c.suffixed() {
			c.wrong("syntax error")
		}
	}
	c.expect("=")
	c.expressions()
}

// suffixed checks a variable, a call or an expression in parentheses. It reports whether that ends
// with a call.
func (c *checker) suffixed() (called bool) {
	line := c.line
	switch {
	case c.accept("("):
		c.expression()
		c.closes(")", "(", line)
	case !c.accept(nameToken):
		c.wrong("unexpected symbol")
	}
	for {
		switch c.token.kind {
		case ".":
			c.advance()
			c.expect(nameToken)
			called = false
		case "[":
			c.advance()
			c.expression()
			c.expect("]")
			called = false
		case ":":
			c.advance()
			c.expect(nameToken)
			c.arguments()
			called = true
		case "(", stringToken, "{":
			c.arguments()
			called = true
		default:
			return called
		}
	}
}

func (c *checker) arguments() {
	line := c.line
	switch c.token.kind {
	case "(":
		if line != c.last {
			c.wrong("ambiguous syntax (function call x new statement)")
		}
		c.advance()
		if !c.is(")") {
			c.expressions()
		}
		c.closes(")", "(", line)
	case "{":
		c.constructor()
	case stringToken:
		c.advance()
	default:
		c.wrong("function arguments expected")
	}
}

func (c *checker) constructor() {
	line := c.line
	c.expect("{")
	for !c.is("}") {
		switch {
		case c.accept("["):
			c.expression()
			c.expect("]")
			c.expect("=")
		case c.is(nameToken):
			next := c.lexer.next()
			c.ahead = &next
			if next.kind == "=" {
				c.advance()
				c.advance()
			}
		}
		c.expression()
		if !c.accept(",") && !c.accept(";") {
			break
		}
	}
	c.closes("}", "{", line)
}

func (c *checker) expressions() {
	c.expression()
	for c.accept(",") {
		c.expression()
	}
}

// priorities are those of the left and the right side of an operator.
var priorities = map[string][2]int{
	"+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7}, "^": {10, 9}, "..": {5, 4},
	"~=": {3, 3}, "==": {3, 3}, "<": {3, 3}, "<=": {3, 3}, ">": {3, 3}, ">=": {3, 3}, "and": {2, 2}, "or": {1, 1},
}

const unaryPriority = 8

func (c *checker) expression() { c.above(0) }

// above checks an expression whose operators have a priority above the limit.
func (c *checker) above(limit int) {
	c.enter()
	if c.is("not") || c.is("-") || c.is("#") {
		c.advance()
		c.above(unaryPriority)
	} else {
		c.simple()
	}
	for {
		p, ok := priorities[c.token.kind]
		if !ok || p[0] <= limit {
			break
		}
		c.advance()
		c.above(p[1])
	}
	c.levels--
}

func (c *checker) simple() {
	switch c.token.kind {
	case numberToken, stringToken, "nil", "true", "false":
		c.advance()
	case "...":
		if !c.varies {
			c.wrong("cannot use '...' outside a vararg function")
		}
		c.advance()
	case "{":
		c.constructor()
	case "function":
		line := c.line
		c.advance()
		c.function(line)
	default:
		c.suffixed()
	}
}
