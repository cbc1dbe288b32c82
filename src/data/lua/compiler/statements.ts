/** Functions and statements as JavaScript. */
import { DIRECT_TAIL_CALL_WORDS } from "../runtime/calls.ts";
import { arrayOf, CALL_STEPS, Expressions, truth } from "./expressions.ts";
import type {
  Assignment,
  Block,
  Branch,
  Expression,
  ForLoop,
  FunctionBody,
  Statement,
  Target,
} from "./syntax.ts";
import { type JavaScriptWriter, FunctionWriter, GLOBALS, nameOf, NIL, type Operand } from "./writer.ts";

const CLOSURE_BYTES = 64;

export class FunctionCompiler {
  readonly #out: FunctionWriter;
  readonly #expressions: Expressions;

  /** The number of functions around it. */
  readonly #level: number;

  constructor(chunk: JavaScriptWriter, level = 0) {
    this.#level = level;
    const out = (this.#out = new FunctionWriter(chunk));
    this.#expressions = new Expressions(out, (node) => {
      const name = out.temporary();
      out.emit(`${name}=`, 1, CLOSURE_BYTES);
      new FunctionCompiler(chunk, level + 1).write(node);
      return name;
    });
  }

  write({ parameters, varargs, slots, kept, body }: FunctionBody): void {
    const out = this.#out;
    const { lines } = out.chunk;
    const head = lines.push("") - 1;
    out.block("", () => {
      for (const parameter of parameters)
        if (parameter.captured) out.declare(parameter, `r${parameter.slot}`);
      if (varargs?.arg) out.declare(varargs.arg, varargs.inTable ? "argTable(V)" : NIL.code);
      this.#statements(body);
      out.emit("return NOTHING;", slots >> 3);
    });
    const names = [...parameters.map(({ slot }) => `r${slot}`), ...(varargs ? ["...V"] : [])];
    // V8 lets a closure keep all variables of the call that made it, since that call's keeper refers to them.
    const outer = this.#level === 0 ? [] : [`h${this.#level - 1}`, ...[...kept].map(nameOf)];
    const prologue = out.prologue(
      parameters.length,
      slots,
      `h${this.#level}`,
      varargs ? [...outer, "V"] : outer,
    );
    const { isResumable } = out.chunk;
    lines[head] = `${isResumable ? "keeping(function*" : "function"}(${names.join()}){${prologue}`;
    lines.push(isResumable ? `},()=>[${outer.join()}]);` : "};");
  }

  #statements(block: Block): void {
    const { top } = this.#out;
    for (const statement of block) {
      this.#statement(statement);
      this.#out.top = top;
    }
  }

  #statement(node: Statement): void {
    const out = this.#out;
    switch (node.kind) {
      case "declare":
        return this.#expressions
          .adjusted(node.values, node.variables.length)
          .forEach((code, i) => out.declare(node.variables[i]!, code));
      case "assign":
        return this.#assign(node);
      case "call":
        return void this.#expressions.value(node);
      case "do":
        return out.block("", () => this.#statements(node.body));
      case "if":
        return this.#if(node.branches, node.otherwise);
      case "while":
        return out.loop("for(;;)", () => {
          out.emit(`if(!${this.#condition(node.condition)})break;`);
          this.#statements(node.body);
        });
      case "repeat":
        return out.loop("for(;;)", () => {
          this.#statements(node.body);
          out.emit(`if(${this.#condition(node.condition)})break;`);
        });
      case "numeric for":
        return this.#numericFor(node);
      case "generic for":
        return this.#genericFor(node);
      case "return":
        return this.#return(node.values);
      case "break":
        return out.emit("break;");
    }
  }

  #condition(node: Expression): string {
    const { top } = this.#out;
    const test = truth(this.#expressions.value(node));
    this.#out.top = top;
    return test;
  }

  /** A chain of any length stays flat: each branch leaves a labelled block. */
  #if(branches: readonly Branch[], otherwise: Block): void {
    const out = this.#out;
    const label = branches.length > 1 ? `b${out.chunk.lines.length}` : undefined;
    if (label) out.emit(`${label}:{`, 0);
    for (const { condition, body } of branches) {
      out.block(`if(${this.#condition(condition)})`, () => {
        this.#statements(body);
        if (label) out.emit(`break ${label};`, 0);
      });
    }
    if (otherwise.length > 0) out.block("else", () => this.#statements(otherwise));
    if (label) out.emit("}", 0);
  }

  /** Puts a loop's three values into the hidden locals that precede its variables. */
  #loopState({ values, variables }: ForLoop): string[] {
    const { top } = this.#out;
    const names = [3, 2, 1].map((back) => `r${variables[0]!.slot - back}`);
    this.#expressions.adjusted(values, 3).forEach((code, i) => this.#out.emit(`${names[i]}=${code};`));
    this.#out.top = top;
    return names;
  }

  #numericFor(node: ForLoop): void {
    const out = this.#out;
    const state = this.#loopState(node);
    const site = out.site(node.line);
    state.forEach((name, part) => out.emit(`${name}=loopNumber(${site},${name},${part});`));
    const [i, limit, step] = state;
    // Lua steps back before the first round, which shows in the rounding of fractions.
    out.loop(`for(${i}=${i}-${step}+${step};${step}>0?${i}<=${limit}:${i}>=${limit};${i}+=${step})`, () => {
      out.declare(node.variables[0]!, i!);
      this.#statements(node.body);
    });
  }

  #genericFor(node: ForLoop): void {
    const out = this.#out;
    const [iterator, state, control] = this.#loopState(node);
    out.loop("for(;;)", () => {
      const call = `callee(${out.site(node.line)},${iterator})(${state},${control})`;
      const results = out.compute(`all(${out.resultsOf(call)})`, out.top, CALL_STEPS);
      out.emit(`if((${control}=${results}[0])===undefined)break;`);
      node.variables.forEach((variable, i) => out.declare(variable, `${results}[${i}]`));
      out.top--;
      this.#statements(node.body);
    });
  }

  #return(values: readonly Expression[]): void {
    const out = this.#out;
    const only = values.length === 1 ? values[0] : undefined;
    if (only?.kind === "call") {
      const [callee, args] = this.#expressions.prepare(only, this.#expressions.value(only.left), true);
      if (args.rest === undefined) {
        out.emit(`if(F.words<${DIRECT_TAIL_CALL_WORDS})return ${callee}(${args.fixed.join()});`, 0);
      }
      out.emit(`return tailCall(${callee},${arrayOf(args)});`, CALL_STEPS);
    } else if (only !== undefined && only.kind !== "varargs")
      out.emit(`return ${this.#expressions.value(only).code};`);
    else out.emit(`return ${arrayOf(this.#expressions.list(values))};`);
  }

  /** Everything is evaluated before anything is stored, and stores go from right to left. */
  #assign({ targets, values, line }: Assignment): void {
    const hold = (operand: Operand): Operand =>
      targets.length > 1 ? this.#expressions.copy(operand) : operand;
    const stores = targets.map((target) => this.#store(target, line, hold));
    const codes = this.#expressions.adjusted(values, targets.length).map((code) => hold({ code }).code);
    for (let i = targets.length - 1; i >= 0; i--) stores[i]!(codes[i]!);
  }

  #store(target: Target, line: number, hold: (operand: Operand) => Operand): (code: string) => void {
    const out = this.#out;
    if ("variable" in target) return (code) => out.emit(`${nameOf(target.variable)}=${code};`);
    const [object, key]: [Operand, Operand] =
      target.kind === "global"
        ? [GLOBALS, out.chunk.constant(target.name)]
        : [hold(this.#expressions.value(target.left)), hold(this.#expressions.value(target.key))];
    return (code) =>
      out.emit(`assign(${out.site(line, object.origin)},${object.code},${key.code},${code});`, 2);
  }
}
