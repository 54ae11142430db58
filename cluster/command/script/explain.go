package script

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// operation is a place in a script where a value may have the wrong type.
type operation struct {
	line int
	what uint8
	key  string // of an opIndex
	// operands are the names of the values, such as "local 'x'"; "" if a value has none.
	operands []string
}

// Values of operation.what.
const (
	opIndex = iota + 1
	opCall
	opArithmetic
	opMinus
	opLength
	opConcat
)

var (
	position    = regexp.MustCompile(`^([^:\n]*):(\d+): `)
	badIndex    = regexp.MustCompile(`^attempt to index a non-table object\((\w+)\) with key '(?s:(.*))'$`)
	badOperands = regexp.MustCompile(`^cannot perform \w+ operation between (\w+) and (\w+)$`)
	badOrder    = regexp.MustCompile(`^attempt to compare (\w+) with (\w+)$`)
	badArgument = regexp.MustCompile(`^bad argument #(\d+) to (\w+) \(`)
)

// explain translates gopher-lua's text for a runtime error into that of the C implementation.
func explain(text string, operations []operation) string {
	at := position.FindStringSubmatch(text)
	if at == nil {
		return text
	}
	line, _ := strconv.Atoi(at[2])
	return at[0] + explainAt(text[len(at[0]):], line, operations)
}

func explainAt(text string, line int, operations []operation) string {
	find := func(what uint8, key string) *operation {
		for i := range operations {
			if o := &operations[i]; o.what == what && o.line == line && (key == "" || o.key == key) {
				return o
			}
		}
		return nil
	}
	switch text {
	case "attempt to call a non-function object":
		return typeError("call", find(opCall, ""), 0, "nil")
	case "__len undefined":
		return typeError("get length of", find(opLength, ""), 0, "nil")
	case "__unm undefined":
		return typeError("perform arithmetic on", find(opMinus, ""), 0, "nil")
	case "for statement init must be a number":
		return "'for' initial value must be a number"
	case "for statement limit must be a number", "for statement step must be a number":
		return "'for' " + strings.Fields(text)[2] + " must be a number"
	case "registry overflow":
		return "stack overflow"
	}
	if m := badIndex.FindStringSubmatch(text); m != nil {
		return typeError("index", find(opIndex, m[2]), 0, m[1])
	}
	if m := badOperands.FindStringSubmatch(text); m != nil {
		wrong := 0
		if m[1] == "number" || m[1] == "string" && m[2] != "number" && m[2] != "string" {
			wrong = 1
		}
		return typeError("perform arithmetic on", find(opArithmetic, ""), wrong, m[1+wrong])
	}
	if m := badOrder.FindStringSubmatch(text); m != nil && m[1] == m[2] {
		return "attempt to compare two " + m[1] + " values"
	}
	return badArgument.ReplaceAllString(text, "bad argument #$1 to '$2' (")
}

// typeError is the error for a value of the wrong type. o may be nil.
func typeError(what string, o *operation, operand int, kind string) string {
	if o == nil || operand >= len(o.operands) || o.operands[operand] == "" {
		return fmt.Sprintf("attempt to %s a %s value", what, kind)
	}
	return fmt.Sprintf("attempt to %s %s (a %s value)", what, o.operands[operand], kind)
}
