package script

import (
	"errors"
	"fmt"

	"github.com/yuin/gopher-lua/ast"
)

// concatName is the local variable that holds the function for the operator "..". No script can
// name it.
const concatName = "(concat)"

// maxNesting bounds the depth of a syntax tree. The compiler is recursive, and a stack overflow
// would end the process.
const maxNesting = 5000

var errNesting = errors.New("chunk has too many syntax levels")

// rewriter prepares a syntax tree for gopher-lua. It replaces each "a .. b" by a call of the
// function in concatName, and notes the operations whose errors name a variable.
type rewriter struct {
	operations []operation
	locals     []local
	function   int // number of functions around the current statement
	nesting    int
	variadic   bool // the chunk itself uses "..."
}

// local is a local variable that is in scope.
type local struct {
	name     string
	function int
}

// chunk rewrites the function that holds the whole script.
func (w *rewriter) chunk(f *ast.FunctionExpr) (err error) {
	defer func() {
		if p := recover(); p != nil {
			if p != errNesting {
				panic(p)
			}
			err = fmt.Errorf("1: %w", errNesting)
		}
	}()
	w.block(f.Stmts)
	f.ParList.HasVargs = w.variadic
	return nil
}

func (w *rewriter) enter() {
	if w.nesting++; w.nesting > maxNesting {
		panic(errNesting)
	}
}

func (w *rewriter) block(list []ast.Stmt) {
	scope := len(w.locals)
	w.statements(list)
	w.locals = w.locals[:scope]
}

func (w *rewriter) statements(list []ast.Stmt) {
	w.enter()
	for _, s := range list {
		w.statement(s)
	}
	w.nesting--
}

func (w *rewriter) declare(names ...string) {
	for _, name := range names {
		w.locals = append(w.locals, local{name, w.function})
	}
}

func (w *rewriter) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		w.all(s.Rhs)
		w.all(s.Lhs)
	case *ast.LocalAssignStmt:
		w.localAssign(s)
	case *ast.FuncCallStmt:
		s.Expr = w.expression(s.Expr)
	case *ast.DoBlockStmt:
		w.block(s.Stmts)
	case *ast.WhileStmt:
		s.Condition = w.expression(s.Condition)
		w.block(s.Stmts)
	case *ast.RepeatStmt: // the condition sees the block's variables
		scope := len(w.locals)
		w.statements(s.Stmts)
		s.Condition = w.expression(s.Condition)
		w.locals = w.locals[:scope]
	case *ast.IfStmt:
		s.Condition = w.expression(s.Condition)
		w.block(s.Then)
		w.block(s.Else)
	case *ast.NumberForStmt:
		s.Init, s.Limit = w.expression(s.Init), w.expression(s.Limit)
		if s.Step != nil {
			s.Step = w.expression(s.Step)
		}
		w.loop(s.Stmts, s.Name)
	case *ast.GenericForStmt:
		w.all(s.Exprs)
		w.loop(s.Stmts, s.Names...)
	case *ast.FuncDefStmt:
		w.define(s)
	case *ast.ReturnStmt:
		w.all(s.Exprs)
	}
}

// localAssign declares the variables after their values, except for "local function f", whose body
// sees f.
func (w *rewriter) localAssign(s *ast.LocalAssignStmt) {
	recursive := false
	if len(s.Names) == 1 && len(s.Exprs) == 1 {
		_, recursive = s.Exprs[0].(*ast.FunctionExpr)
	}
	if recursive {
		w.declare(s.Names...)
	}
	w.all(s.Exprs)
	if !recursive {
		w.declare(s.Names...)
	}
}

func (w *rewriter) loop(body []ast.Stmt, names ...string) {
	scope := len(w.locals)
	w.declare(names...)
	w.block(body)
	w.locals = w.locals[:scope]
}

func (w *rewriter) define(s *ast.FuncDefStmt) {
	if s.Name.Func != nil {
		s.Name.Func = w.expression(s.Name.Func)
	}
	if s.Name.Receiver != nil {
		s.Name.Receiver = w.expression(s.Name.Receiver)
	}
	w.body(s.Func, s.Name.Receiver != nil)
}

func (w *rewriter) body(f *ast.FunctionExpr, method bool) {
	scope := len(w.locals)
	w.function++
	if method {
		w.declare("self")
	}
	w.declare(f.ParList.Names...)
	w.block(f.Stmts)
	w.function--
	w.locals = w.locals[:scope]
}

func (w *rewriter) all(list []ast.Expr) {
	for i := range list {
		list[i] = w.expression(list[i])
	}
}

func (w *rewriter) expression(e ast.Expr) ast.Expr {
	w.enter()
	defer func() { w.nesting-- }()
	switch e := e.(type) {
	case *ast.Comma3Expr:
		w.variadic = w.variadic || w.function == 0
	case *ast.AttrGetExpr:
		w.note(operation{what: opIndex, key: keyText(e.Key)}, e, e.Object)
		e.Object, e.Key = w.expression(e.Object), w.expression(e.Key)
	case *ast.TableExpr:
		for _, f := range e.Fields {
			if f.Key != nil {
				f.Key = w.expression(f.Key)
			}
			f.Value = w.expression(f.Value)
		}
	case *ast.FuncCallExpr:
		w.call(e)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs)
	case *ast.ArithmeticOpExpr:
		w.note(operation{what: opArithmetic}, e, e.Lhs, e.Rhs)
		e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs)
	case *ast.StringConcatOpExpr:
		return w.concat(e)
	case *ast.UnaryMinusOpExpr:
		w.note(operation{what: opMinus}, e, e.Expr)
		e.Expr = w.expression(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = w.expression(e.Expr)
	case *ast.UnaryLenOpExpr:
		w.note(operation{what: opLength}, e, e.Expr)
		e.Expr = w.expression(e.Expr)
	case *ast.FunctionExpr:
		w.body(e, false)
	}
	return e
}

func (w *rewriter) call(e *ast.FuncCallExpr) {
	if e.Func != nil {
		w.note(operation{what: opCall}, e, e.Func)
		e.Func = w.expression(e.Func)
	}
	if e.Receiver != nil {
		w.note(operation{what: opIndex, key: e.Method}, e, e.Receiver)
		w.operations = append(w.operations, operation{what: opCall, line: e.Line(), operands: []string{"method '" + e.Method + "'"}})
		e.Receiver = w.expression(e.Receiver)
	}
	w.all(e.Args)
}

// concat turns "a .. b .. c" into a call of concatName. The first argument is the operation's
// index.
func (w *rewriter) concat(e *ast.StringConcatOpExpr) ast.Expr {
	number := &ast.NumberExpr{Value: fmt.Sprint(len(w.operations))}
	number.SetLine(e.Line())
	parts := []ast.Expr{e.Lhs}
	rest := e.Rhs
	for {
		next, more := rest.(*ast.StringConcatOpExpr)
		if !more || len(parts) == maxConcat {
			break
		}
		parts, rest = append(parts, next.Lhs), next.Rhs
	}
	parts = append(parts, rest)
	w.note(operation{what: opConcat}, e, parts...)
	w.all(parts)
	switch last := parts[len(parts)-1].(type) { // one value is wanted, not all
	case *ast.FuncCallExpr:
		last.AdjustRet = true
	case *ast.Comma3Expr:
		last.AdjustRet = true
	}
	name := &ast.IdentExpr{Value: concatName}
	call := &ast.FuncCallExpr{Func: name, Args: append([]ast.Expr{number}, parts...), AdjustRet: true}
	for _, n := range []ast.PositionHolder{name, call} {
		n.SetLine(e.Line())
		n.SetLastLine(e.LastLine())
	}
	return call
}

// maxConcat is the number of strings that one call concatenates, besides the last one. More would
// need too many registers.
const maxConcat = 50

func keyText(key ast.Expr) string {
	switch key := key.(type) {
	case *ast.StringExpr:
		return key.Value
	case *ast.NumberExpr:
		return key.Value
	}
	return ""
}

// note adds an operation with the names of its operands.
func (w *rewriter) note(o operation, at ast.Expr, operands ...ast.Expr) {
	o.line = at.Line()
	for _, e := range operands {
		o.operands = append(o.operands, w.nameOf(e))
	}
	w.operations = append(w.operations, o)
}

// nameOf returns an expression's name in error messages, or "".
func (w *rewriter) nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		for i := len(w.locals) - 1; i >= 0; i-- {
			if w.locals[i].name != e.Value {
				continue
			}
			if w.locals[i].function == w.function {
				return "local '" + e.Value + "'"
			}
			return "upvalue '" + e.Value + "'"
		}
		return "global '" + e.Value + "'"
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return "field '" + key.Value + "'"
		}
		return "field '?'"
	}
	return ""
}
