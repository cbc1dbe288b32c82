/** Expressions become flat sequences of assignments, so that V8 recurses no deeper than Lua's parser did. */
import type { Origin } from "../runtime/state.ts";
import type { Binary, Call, Expression, Field, FunctionBody, Index } from "./syntax.ts";
import { type FunctionWriter, GLOBALS, nameOf, NIL, type Operand } from "./writer.ts";

/** A list of single values, optionally followed by an array of more. */
export interface List {
  readonly fixed: readonly string[];
  readonly rest: string | undefined;
}

type Link = Binary | Call | Index;

/** The function of the runtime, and the code for two numbers. */
const NUMERIC = new Map<string, readonly [string, (a: string, b: string) => string]>([
  ["+", ["add", (a, b) => `${a}+${b}`]],
  ["-", ["subtract", (a, b) => `${a}-${b}`]],
  ["*", ["multiply", (a, b) => `${a}*${b}`]],
  ["/", ["divide", (a, b) => `${a}/${b}`]],
  ["%", ["remainder", (a, b) => `modulo(${a},${b})`]],
  ["^", ["power", (a, b) => `pow(${a},${b})`]],
  ["<", ["less", (a, b) => `${a}<${b}`]],
  ["<=", ["lessOrEqual", (a, b) => `${a}<=${b}`]],
  ["negate", ["negate", (a) => `-${a}`]],
]);
const MAX_ARRAY_LITERAL_LENGTH = 8;
export const CALL_STEPS = 4;

export function truth({ code, type }: Operand): string {
  return type === "boolean" ? code : `(${code}!==undefined&&${code}!==false)`;
}

/** An array that must not be changed. */
export function arrayOf({ fixed, rest }: List): string {
  if (rest === undefined) return `[${fixed.join()}]`;
  return fixed.length === 0 ? rest : `extend([${fixed.join()}],${rest})`;
}

function isMultiple(node: Expression | undefined): boolean {
  return node?.kind === "call" || node?.kind === "varargs";
}

export class Expressions {
  readonly #out: FunctionWriter;
  readonly #closure: (node: FunctionBody) => string;

  constructor(out: FunctionWriter, closure: (node: FunctionBody) => string) {
    this.#out = out;
    this.#closure = closure;
  }

  value(node: Expression): Operand {
    // `a + b + c` and `a.b.c` lean left without bound, so that side is walked in a loop.
    const links: Link[] = [];
    let head = node;
    for (; "left" in head; head = head.left) links.push(head);
    const at = this.#out.top;
    let operand = this.#head(head, at);
    for (const link of links.reverse()) operand = this.#link(link, operand, at);
    return operand;
  }

  /** A copy, if the operand is a variable that a call in a later expression could assign to. */
  #stable(operand: Operand): Operand {
    return /^u\d/.test(operand.code) ? this.copy(operand) : operand;
  }

  copy(operand: Operand): Operand {
    return /^[ru]\d/.test(operand.code) ? { ...operand, code: this.#out.compute(operand.code) } : operand;
  }

  list(nodes: readonly Expression[]): List {
    const isOpen = isMultiple(nodes.at(-1));
    const fixed: string[] = [];
    for (const node of isOpen ? nodes.slice(0, -1) : nodes) fixed.push(this.#stable(this.value(node)).code);
    this.#out.passes(nodes.length + 1);
    return { fixed, rest: isOpen ? this.#multiple(nodes.at(-1)!) : undefined };
  }

  /** Exactly `count` values. */
  adjusted(nodes: readonly Expression[], count: number): string[] {
    if (nodes.length >= count)
      return nodes.map((node) => this.#stable(this.value(node)).code).slice(0, count);
    const { fixed, rest } = this.list(nodes);
    return Array.from(
      { length: count },
      (_, i) => fixed[i] ?? (rest === undefined ? NIL.code : `${rest}[${i - fixed.length}]`),
    );
  }

  #multiple(node: Expression): string {
    if (node.kind !== "call") return "V";
    const at = this.#out.top;
    return this.#out.compute(`all(${this.#call(node, this.value(node.left))})`, at, CALL_STEPS);
  }

  /** Evaluates a call's function and arguments. */
  prepare(node: Call, left: Operand, isTailCall = false): [callee: string, args: List] {
    const out = this.#out;
    let target = this.#stable(left);
    const self: string[] = [];
    if (node.method !== undefined) {
      self.push(target.code);
      const origin: Origin = { kind: "method", name: node.method };
      target = { code: this.#index(target, out.chunk.constant(node.method), node.line, out.top), origin };
    }
    const { fixed, rest } = this.list(node.args);
    const site = out.site(node.line, target.origin, undefined, isTailCall);
    return [`callee(${site},${target.code})`, { fixed: [...self, ...fixed], rest }];
  }

  #call(node: Call, left: Operand): string {
    const [callee, args] = this.prepare(node, left);
    return this.#out.resultsOf(
      args.rest === undefined ? `${callee}(${args.fixed.join()})` : `apply(${callee},${arrayOf(args)})`,
    );
  }

  #index(object: Operand, key: Operand, line: number, at: number): string {
    return this.#out.compute(
      `${key.type === "short string" ? "field" : "index"}(${this.#out.site(line, object.origin)},${object.code},${key.code})`,
      at,
      2,
    );
  }

  #head(node: Exclude<Expression, Link>, at: number): Operand {
    const out = this.#out;
    switch (node.kind) {
      case "constant":
        return out.chunk.constant(node.value);
      case "local":
      case "upvalue": {
        const operand = {
          code: nameOf(node.variable),
          origin: { kind: node.kind, name: node.variable.name },
        };
        // Lua reads an upvalue at once, and a local only when its operator runs.
        return node.kind === "upvalue" ? this.copy(operand) : operand;
      }
      case "global": {
        const code = this.#index(GLOBALS, out.chunk.constant(node.name), node.line, at);
        return { code, origin: { kind: "global", name: node.name } };
      }
      case "varargs":
        return { code: out.compute("V[0]") };
      case "parentheses":
        return this.value(node.inner);
      case "function":
        return { code: this.#closure(node) };
      case "table":
        return { code: out.compute(this.#table(node.fields), at) };
      case "unary": {
        const operand = this.value(node.operand);
        if (node.operator === "-") return this.#numeric("negate", operand, operand, node.line, at);
        if (node.operator === "not") return { code: out.compute(`!${truth(operand)}`, at), type: "boolean" };
        const code = out.compute(`length(${out.site(node.line, operand.origin)},${operand.code})`, at);
        return { code, type: "number" };
      }
    }
  }

  #link(node: Link, left: Operand, at: number): Operand {
    if (node.kind === "binary") return this.#binary(node, left, at);
    if (node.kind === "call")
      return { code: this.#out.compute(`first(${this.#call(node, left)})`, at, CALL_STEPS) };
    const { key, line } = node;
    const name = key.kind === "constant" && typeof key.value === "string" ? key.value : "?";
    return { code: this.#index(left, this.value(key), line, at), origin: { kind: "field", name } };
  }

  #binary({ operator, right, line }: Binary, left: Operand, at: number): Operand {
    const out = this.#out;
    if (operator === "and" || operator === "or") {
      const code = out.compute(left.code, at);
      out.emit(`if(${operator === "or" ? "!" : ""}${truth({ ...left, code })}){`, 0);
      const other = this.value(right);
      out.compute(other.code, at);
      out.emit("}", 0);
      return left.type === "boolean" && other.type === "boolean" ? { code, type: "boolean" } : { code };
    }
    const a = operator === ".." ? this.#stable(left) : left;
    const b = this.value(right);
    switch (operator) {
      case "..":
        return { code: out.compute(`concat(${out.site(line, a.origin, b.origin)},${a.code},${b.code})`, at) };
      case "==":
      case "~=": {
        const test =
          a.type || b.type ? `(${a.code}===${b.code})` : `equal(${out.site(line)},${a.code},${b.code})`;
        return { code: out.compute(operator === "==" ? test : `!${test}`, at), type: "boolean" };
      }
      case ">":
        return this.#numeric("<", b, a, line, at);
      case ">=":
        return this.#numeric("<=", b, a, line, at);
      default:
        return this.#numeric(operator, a, b, line, at);
    }
  }

  #numeric(operator: string, a: Operand, b: Operand, line: number, at: number): Operand {
    const out = this.#out;
    const [general, direct] = NUMERIC.get(operator)!;
    const tests = [a, b]
      .filter(({ type }) => type !== "number")
      .map(({ code }) => `typeof ${code}==="number"`);
    let code = direct(a.code, b.code);
    if (tests.length > 0) {
      code = `${tests.join("&&")}?${code}:${general}(${out.site(line, a.origin, b.origin)},${a.code},${b.code})`;
    }
    code = out.compute(code, at);
    if (operator.startsWith("<")) return { code, type: "boolean" };
    return tests.length === 0 ? { code, type: "number" } : { code };
  }

  #table(fields: readonly Field[]): string {
    const out = this.#out;
    const listed = fields.filter(({ key }) => key === undefined).length;
    if (listed === fields.length && listed <= MAX_ARRAY_LITERAL_LENGTH && !isMultiple(fields.at(-1)?.value)) {
      return `construct(${arrayOf(this.list(fields.map(({ value }) => value)))})`;
    }
    const list = listed > 0 ? out.compute("[]") : undefined;
    const keyed = listed < fields.length ? out.compute(`reserve(${fields.length - listed})`) : NIL.code;
    const { top } = out;
    for (const field of fields) {
      const { key, value, line } = field;
      if (key !== undefined) {
        out.emit(`assign(${out.site(line)},${keyed},${this.value(key).code},${this.value(value).code});`, 2);
      } else if (field === fields.at(-1) && isMultiple(value))
        out.emit(`extend(${list},${this.#multiple(value)});`);
      else out.emit(`${list}.push(${this.value(value).code});`);
      out.top = top;
    }
    return list === undefined ? keyed : `construct(${list},${keyed})`;
  }
}
