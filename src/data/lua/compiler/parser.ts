/** Recursive descent over the grammar of the Lua 5.1 manual, section 8. */
import type { Lexer } from "./lexer.ts";
import type {
  Block,
  Branch,
  Call,
  Constant,
  Expression,
  Field,
  FunctionBody,
  Index,
  Statement,
  Target,
  Variable,
} from "./syntax.ts";
import { Tokens } from "./tokens.ts";

const MAX_LEVELS = 200;
const MAX_LIST_LENGTH = 250;
const BLOCK_ENDS = new Set(["else", "elseif", "end", "until", "<eof>"]);
const LEVELS = ["or", "and", "< > <= >= ~= ==", "..", "+ -", "* / %", "unary", "^"];
const PRECEDENCE = new Map(
  LEVELS.flatMap((level, i) => level.split(" ").map((operator) => [operator, i + 1] as const)),
);

const constant = (value: Constant): Expression => ({ kind: "constant", value });

export class Parser {
  readonly #tokens: Tokens;
  #scope: Scope;
  #levels = 0;

  constructor(source: string, chunk: string) {
    this.#tokens = new Tokens(source, chunk);
    this.#scope = new Scope(this.#tokens.lexer);
  }

  chunk(): FunctionBody {
    this.#scope.takesVarargs = true;
    const body = this.#block();
    this.#tokens.expect("<eof>");
    const varargs = { arg: undefined, inTable: false };
    return {
      kind: "function",
      parameters: [],
      varargs,
      slots: this.#scope.slots,
      kept: this.#scope.kept,
      body,
    };
  }

  #descend(): void {
    if (++this.#levels > MAX_LEVELS) this.#tokens.lexer.fail("chunk has too many syntax levels");
  }

  #block(): Block {
    return this.#scope.nested(() => this.#statements());
  }

  #statements(): Block {
    this.#descend();
    const statements: Statement[] = [];
    while (!BLOCK_ENDS.has(this.#tokens.current.type)) {
      const statement = this.#statement();
      statements.push(statement);
      this.#tokens.accept(";");
      if (statement.kind === "return" || statement.kind === "break") break;
    }
    this.#levels--;
    return statements;
  }

  #statement(): Statement {
    const tokens = this.#tokens;
    const { type, line } = tokens.current;
    if (tokens.accept("local")) return this.#local();
    if (tokens.accept("function")) return this.#namedFunction(line);
    if (tokens.accept("repeat")) return this.#scope.nested(() => this.#repeat(line));
    if (tokens.accept("break"))
      return this.#scope.loops > 0 ? { kind: "break" } : tokens.fail("no loop to break");
    if (tokens.accept("return")) {
      const isBare = BLOCK_ENDS.has(tokens.current.type) || tokens.is(";");
      return { kind: "return", values: isBare ? [] : this.#expressions() };
    }
    let statement: Statement;
    if (tokens.accept("if")) statement = this.#if();
    else if (tokens.accept("do")) statement = { kind: "do", body: this.#block() };
    else if (tokens.accept("for")) statement = this.#scope.nested(() => this.#for());
    else if (tokens.accept("while")) statement = this.#scope.nested(() => this.#while());
    else return this.#callOrAssignment();
    tokens.close("end", type, line);
    return statement;
  }

  #if(): Statement {
    const branches: Branch[] = [];
    do {
      const condition = this.#expression();
      this.#tokens.expect("then");
      branches.push({ condition, body: this.#block() });
    } while (this.#tokens.accept("elseif"));
    return { kind: "if", branches, otherwise: this.#tokens.accept("else") ? this.#block() : [] };
  }

  #loopBody(): Block {
    this.#scope.loops++;
    const body = this.#statements();
    this.#scope.loops--;
    return body;
  }

  #while(): Statement {
    const condition = this.#expression();
    this.#tokens.expect("do");
    return { kind: "while", condition, body: this.#loopBody() };
  }

  #repeat(line: number): Statement {
    const body = this.#loopBody();
    this.#tokens.close("until", "repeat", line);
    return { kind: "repeat", body, condition: this.#expression() };
  }

  #for(): Statement {
    const tokens = this.#tokens;
    const names = tokens.list(() => tokens.name());
    const isNumeric = names.length === 1 && tokens.accept("=");
    if (!isNumeric && !tokens.accept("in"))
      tokens.fail(`${names.length === 1 ? "'=' or " : ""}'in' expected`);
    const { line } = tokens.current;
    const values = isNumeric ? this.#range() : this.#expressions();
    const start = tokens.expect("do");
    // Lua keeps the loop's state in three locals, which count towards its limit.
    for (let i = 0; i < 3; i++) this.#scope.declare("(for)");
    const variables = names.map((name) => this.#scope.declare(name));
    const kind = isNumeric ? "numeric for" : "generic for";
    return { kind, variables, values, body: this.#loopBody(), line: isNumeric ? start.line : line };
  }

  #range(): Expression[] {
    const start = this.#expression();
    this.#tokens.expect(",");
    return [start, this.#expression(), this.#tokens.accept(",") ? this.#expression() : constant(1)];
  }

  #local(): Statement {
    const tokens = this.#tokens;
    if (tokens.accept("function")) {
      const variables = [this.#scope.declare(tokens.name())];
      return { kind: "declare", variables, values: [this.#function(tokens.current.line)] };
    }
    const names = tokens.list(() => tokens.name());
    const values = tokens.accept("=") ? this.#expressions() : [];
    return { kind: "declare", variables: names.map((name) => this.#scope.declare(name)), values };
  }

  #namedFunction(line: number): Statement {
    let target = this.#variable();
    while (this.#tokens.accept(".")) target = this.#member(target);
    const isMethod = this.#tokens.accept(":");
    if (isMethod) target = this.#member(target);
    return { kind: "assign", targets: [target], values: [this.#function(line, isMethod)], line };
  }

  #function(line: number, isMethod = false): FunctionBody {
    const tokens = this.#tokens;
    const outer = this.#scope;
    const scope = (this.#scope = new Scope(tokens.lexer, line, outer));
    return scope.nested(() => {
      const parameters = isMethod ? [scope.declare("self")] : [];
      tokens.expect("(");
      for (let more = !tokens.is(")"); more; more = !scope.takesVarargs && tokens.accept(",")) {
        if (tokens.accept("...")) scope.takesVarargs = true;
        else if (tokens.is("<name>")) parameters.push(scope.declare(tokens.name()));
        else tokens.fail("<name> or '...' expected");
      }
      tokens.expect(")");
      const arg = scope.takesVarargs ? scope.declare("arg") : undefined;
      const body = this.#statements();
      tokens.close("end", "function", line);
      this.#scope = outer;
      const varargs = arg && { arg, inTable: !scope.usesVarargs };
      return { kind: "function", parameters, varargs, slots: scope.slots, kept: scope.kept, body };
    });
  }

  #callOrAssignment(): Statement {
    const tokens = this.#tokens;
    const head = this.#suffixed();
    if (head.kind === "call") return head;
    const targets = [this.#target(head)];
    if (tokens.accept(",")) targets.push(...this.#list(() => this.#target(this.#suffixed())));
    tokens.expect("=");
    return { kind: "assign", targets, values: this.#expressions(), line: tokens.lastLine };
  }

  #target(node: Expression): Target {
    return "variable" in node || node.kind === "global" || node.kind === "index"
      ? node
      : this.#tokens.fail("syntax error");
  }

  #list<T>(item: () => T): T[] {
    const items = this.#tokens.list(item);
    return items.length < MAX_LIST_LENGTH ? items : this.#tokens.fail("function or expression too complex");
  }

  #expressions(): Expression[] {
    return this.#list(() => this.#expression());
  }

  /** Parses an expression whose operators bind more tightly than `floor`. */
  #expression(floor = 0): Expression {
    this.#descend();
    const tokens = this.#tokens;
    let left = this.#operand();
    for (;;) {
      const operator = tokens.current.type;
      const precedence = PRECEDENCE.get(operator) ?? 0;
      if (precedence <= floor) break;
      tokens.take();
      const right = this.#expression(operator === ".." || operator === "^" ? precedence - 1 : precedence);
      left = { kind: "binary", operator, left, right, line: tokens.lastLine };
    }
    this.#levels--;
    return left;
  }

  #operand(): Expression {
    const tokens = this.#tokens;
    switch (tokens.current.type) {
      case "not":
      case "-":
      case "#": {
        const operator = tokens.take().type;
        const operand = this.#expression(PRECEDENCE.get("unary"));
        return { kind: "unary", operator, operand, line: tokens.lastLine };
      }
      case "<number>":
      case "<string>":
      case "nil":
        return constant(tokens.take().value);
      case "true":
      case "false":
        return constant(tokens.take().type === "true");
      case "...":
        if (!this.#scope.takesVarargs) tokens.fail("cannot use '...' outside a vararg function");
        this.#scope.usesVarargs = true;
        tokens.take();
        return { kind: "varargs" };
      case "{":
        return this.#table();
      case "function":
        tokens.take();
        return this.#function(tokens.current.line);
      default:
        return this.#suffixed();
    }
  }

  #variable(): Target {
    return this.#scope.resolve(this.#tokens.name(), this.#tokens.lastLine);
  }

  #member(left: Expression): Index {
    return { kind: "index", left, key: constant(this.#tokens.name()), line: this.#tokens.lastLine };
  }

  #subscript(): Expression {
    this.#tokens.expect("[");
    const key = this.#expression();
    this.#tokens.expect("]");
    return key;
  }

  #primary(): Expression {
    const tokens = this.#tokens;
    if (tokens.is("<name>")) return this.#variable();
    if (!tokens.is("(")) tokens.fail("unexpected symbol");
    const { line } = tokens.take();
    const inner = this.#expression();
    tokens.close(")", "(", line);
    return { kind: "parentheses", inner };
  }

  #suffixed(): Expression {
    const tokens = this.#tokens;
    let left = this.#primary();
    for (;;) {
      if (tokens.accept(".")) left = this.#member(left);
      else if (tokens.is("[")) left = { kind: "index", left, key: this.#subscript(), line: tokens.lastLine };
      else if (tokens.accept(":")) left = this.#call(left, tokens.name());
      else if (tokens.is("(") || tokens.is("{") || tokens.is("<string>")) left = this.#call(left);
      else return left;
    }
  }

  #call(left: Expression, method?: string): Call {
    const tokens = this.#tokens;
    const { line } = tokens.current;
    if (tokens.is("{") || tokens.is("<string>"))
      return { kind: "call", left, method, args: [this.#operand()], line };
    if (!tokens.is("(")) tokens.fail("function arguments expected");
    if (line !== tokens.lastLine) tokens.fail("ambiguous syntax (function call x new statement)");
    tokens.take();
    const args = tokens.is(")") ? [] : this.#expressions();
    tokens.close(")", "(", line);
    return { kind: "call", left, method, args, line };
  }

  #table(): Expression {
    const tokens = this.#tokens;
    const { line } = tokens.take();
    const fields: Field[] = [];
    while (!tokens.is("}")) {
      let key: Expression | undefined;
      if (tokens.is("[")) key = this.#subscript();
      else if (tokens.is("<name>") && tokens.peek().type === "=") key = constant(tokens.name());
      if (key !== undefined) tokens.expect("=");
      fields.push({ key, value: this.#expression(), line: tokens.lastLine });
      if (!tokens.accept(",") && !tokens.accept(";")) break;
    }
    tokens.close("}", "{", line);
    return { kind: "table", fields };
  }
}

const MAX_LOCALS = 200;
const MAX_UPVALUES = 60;

/**
 * Resolves variable names while a chunk is parsed.
 *
 * The names in scope while a function is parsed.
 */
class Scope {
  takesVarargs = false;
  usesVarargs = false;
  loops = 0;
  slots = 0;
  readonly kept = new Set<Variable>();
  readonly #outer: Scope | undefined;
  readonly #lexer: Lexer;
  readonly #line: number;
  readonly #active: Variable[] = [];
  readonly #upvalues = new Set<Variable>();
  /** Shared by the functions of a chunk. For each name, its variables from the outermost to the innermost. */
  readonly #chunk: { readonly visible: Map<string, Variable[]>; declared: number };

  constructor(lexer: Lexer, line = 0, outer?: Scope) {
    this.#lexer = lexer;
    this.#line = line;
    this.#outer = outer;
    this.#chunk = outer === undefined ? { visible: new Map(), declared: 0 } : outer.#chunk;
  }

  declare(name: string): Variable {
    const slot = this.#active.length;
    if (slot === MAX_LOCALS) this.#tooMany(`${MAX_LOCALS} local variables`);
    const variable: Variable = { name, id: this.#chunk.declared++, slot, captured: false };
    const { visible } = this.#chunk;
    if (!visible.has(name)) visible.set(name, []);
    visible.get(name)!.push(variable);
    this.slots = Math.max(this.slots, this.#active.push(variable));
    return variable;
  }

  /** What `parse` declares goes out of scope after it. */
  nested<T>(parse: () => T): T {
    const before = this.#active.length;
    const parsed = parse();
    for (const { name } of this.#active.splice(before)) this.#chunk.visible.get(name)!.pop();
    return parsed;
  }

  resolve(name: string, line: number): Target {
    const variable = this.#chunk.visible.get(name)?.at(-1);
    if (variable === undefined) return { kind: "global", name, line };
    if (this.#active[variable.slot] === variable) return { kind: "local", variable };
    variable.captured = true;
    this.#keep(variable);
    if (this.#upvalues.add(variable).size > MAX_UPVALUES) this.#tooMany(`${MAX_UPVALUES} upvalues`);
    return { kind: "upvalue", variable };
  }

  #keep(variable: Variable): void {
    if (this.#active[variable.slot] === variable || this.kept.has(variable)) return;
    this.kept.add(variable);
    if (this.#outer !== undefined) this.#outer.#keep(variable);
  }

  #tooMany(what: string): never {
    const who = this.#line === 0 ? "main function" : `function at line ${this.#line}`;
    return this.#lexer.fail(`${who} has more than ${what}`);
  }
}
