/**
 * Collects the JavaScript for a chunk. No text from the script is emitted: strings are `K[n]`, variables are
 * numbered, and numbers are printed from their values.
 *
 *   K   strings    S   sites             F   the frame    V   varargs
 *   r0  local      u0  captured local    t0  temporary    b0  label
 *   T   what a call returned, and h0 the keeper of its variables (`runtime/census.ts`): in the resumable form
 */
import type { Origin, Site } from "../runtime/state.ts";
import { SHORT_STRING, LuaError } from "../runtime/table.ts";
import type { Constant, Variable } from "./syntax.ts";

/** JavaScript without effects that may be repeated: a name or a constant. */
export interface Operand {
  readonly code: string;
  /** The operand's type, if known. `===` compares any of these quickly. */
  readonly type?: "number" | "boolean" | "nil" | "short string";
  readonly origin?: Origin | undefined;
}

export const NIL: Operand = { code: "undefined", type: "nil" };
export const GLOBALS: Operand = { code: "vm.globals" };

const MAX_TEMPORARIES = 500;
const CAPTURED_BYTES = 48;
/** The fixed part of a JavaScript frame, and the registers for calls of the runtime. */
const FRAME_WORDS = 32;

export function nameOf({ captured, id, slot }: Variable): string {
  return captured ? `u${id}` : `r${slot}`;
}

export class JavaScriptWriter {
  readonly name: string;
  readonly isResumable: boolean;
  readonly lines: string[] = [];
  readonly sites: Site[] = [];
  readonly strings: string[] = [];

  constructor(name: string, isResumable: boolean) {
    this.name = name;
    this.isResumable = isResumable;
  }

  constant(value: Constant): Operand {
    if (value === undefined) return NIL;
    if (typeof value === "number") return { code: String(value), type: "number" };
    if (typeof value === "boolean") return { code: String(value), type: "boolean" };
    const code = `K[${this.strings.length}]`;
    const isShort = value.length <= SHORT_STRING;
    // V8 interns the names of properties, and compares interned strings by their address.
    this.strings.push(isShort ? Object.keys({ __proto__: null, [value]: 0 })[0]! : value);
    return isShort ? { code, type: "short string" } : { code };
  }
}

export class FunctionWriter {
  readonly chunk: JavaScriptWriter;
  /** Temporaries are a stack: setting this back frees them. */
  top = 0;
  #temporaries = 0;
  #longestCall = 0;
  #depth = 0;
  #deepest = 0;
  #size = 0;
  #cost = { steps: 0, bytes: 0 };

  constructor(chunk: JavaScriptWriter) {
    this.chunk = chunk;
  }

  emit(code: string, steps = 1, bytes = 0): void {
    this.chunk.lines.push(code);
    this.#cost.steps += steps;
    this.#cost.bytes += bytes;
    this.#size++;
  }

  temporary(): string {
    if (this.top === MAX_TEMPORARIES) {
      const { name, sites } = this.chunk;
      throw new LuaError(`${name}:${sites.at(-1)?.line ?? 1}: function or expression too complex`);
    }
    this.#temporaries = Math.max(this.#temporaries, this.top + 1);
    return `t${this.top++}`;
  }

  /** Computes into the temporary `at`, and frees those above it. */
  compute(code: string, at = this.top, steps = 1): string {
    this.top = at;
    const name = this.temporary();
    if (name !== code) this.emit(`${name}=${code};`, steps);
    return name;
  }

  declare(variable: Variable, code: string): void {
    if (variable.captured) this.emit(`let ${nameOf(variable)}=${code};`, 1, CAPTURED_BYTES);
    else this.emit(`${nameOf(variable)}=${code};`);
    // The function's keeper is outside the variable's block, and reaches it through the slot, which is unused.
    if (variable.captured && this.chunk.isResumable)
      this.chunk.lines.push(`r${variable.slot}=keeper(()=>[${nameOf(variable)}]);`);
  }

  /** The first two arguments of a function of the runtime. */
  site(line: number, first?: Origin, second?: Origin, isTailCall = false): string {
    const { name, sites } = this.chunk;
    return `F,${sites.push({ chunk: name, line, first, second, isTailCall }) - 1}`;
  }

  /** Accounts for a list of values that is passed on. */
  passes(count: number): void {
    this.#longestCall = Math.max(this.#longestCall, count);
    this.#cost.steps += count >> 1;
  }

  /** The results of a call, which in the resumable form may have to be waited for. */
  resultsOf(call: string): string {
    return this.chunk.isResumable ? `waits(T=${call})?yield T:T` : call;
  }

  /** A block that is repeated. In the resumable form, a piece may end before each round. */
  loop(opening: string, write: () => void): void {
    this.block(opening, () => {
      if (this.chunk.isResumable) this.chunk.lines.push("if(waits())yield;");
      write();
    });
  }

  /** A block pays on entry for all of its code that is not in an inner block. */
  block(opening: string, write: () => void): void {
    const { lines } = this.chunk;
    const at = lines.push("") - 1;
    const outer = this.#cost;
    const cost = (this.#cost = { steps: 1, bytes: 0 });
    this.#deepest = Math.max(this.#deepest, ++this.#depth);
    write();
    this.#depth--;
    lines[at] = `${opening}{charge(${cost.steps});${cost.bytes > 0 ? `allocate(${cost.bytes});` : ""}`;
    lines.push("}");
    this.#cost = outer;
    outer.steps++;
  }

  /** Declarations and frame, once the body is written. `kept`: what else its calls keep alive. */
  prologue(parameters: number, slots: number, keeper: string, kept: readonly string[]): string {
    // Arguments stand in registers and on the stack; optimised code spills more the longer it is.
    const registers = slots + this.#temporaries + 2 * this.#longestCall + this.#deepest;
    const names = [`F=enter(S,${FRAME_WORDS + registers + Math.min(this.#size >> 2, 1000)})`];
    const variables = Array.from({ length: slots }, (_, slot) => `r${slot}`);
    for (let i = 0; i < this.#temporaries; i++) variables.push(`t${i}`);
    names.push(...variables.slice(parameters));
    if (this.chunk.isResumable)
      names.push("T", `${keeper}=keepLocals(()=>[${[...variables, ...kept].join()}])`);
    return `var ${names.join()};`;
  }
}
