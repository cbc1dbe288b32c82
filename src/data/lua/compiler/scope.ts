/** Resolves variable names while a chunk is parsed. */
import type { Lexer } from "./lexer.ts";
import type { Target, Variable } from "./syntax.ts";

const MAX_LOCALS = 200;
const MAX_UPVALUES = 60;

/** The names in scope while a function is parsed. */
export class Scope {
  takesVarargs = false;
  usesVarargs = false;
  loops = 0;
  slots = 0;
  readonly #lexer: Lexer;
  readonly #line: number;
  readonly #active: Variable[] = [];
  readonly #upvalues = new Set<Variable>();
  /** Shared by the functions of a chunk. For each name, its variables from the outermost to the innermost. */
  readonly #chunk: { readonly visible: Map<string, Variable[]>; declared: number };

  constructor(lexer: Lexer, line = 0, outer?: Scope) {
    this.#lexer = lexer;
    this.#line = line;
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
    if (this.#upvalues.add(variable).size > MAX_UPVALUES) this.#tooMany(`${MAX_UPVALUES} upvalues`);
    return { kind: "upvalue", variable };
  }

  #tooMany(what: string): never {
    const who = this.#line === 0 ? "main function" : `function at line ${this.#line}`;
    return this.#lexer.fail(`${who} has more than ${what}`);
  }
}
