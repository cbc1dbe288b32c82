/** The syntax tree, with names resolved. A `line` is the one that Lua reports if the node fails. */

export interface Variable {
  readonly name: string;
  /** Unique in the chunk. */
  readonly id: number;
  /** Unique among the function's variables that are in scope together. */
  readonly slot: number;
  captured: boolean;
}

export interface FunctionBody {
  readonly kind: "function";
  readonly parameters: readonly Variable[];
  /** For a function that takes `...`: its implicit `arg`, and whether that holds the arguments. */
  readonly varargs: { readonly arg: Variable | undefined; readonly inTable: boolean } | undefined;
  readonly slots: number;
  /** The variables of outer functions that it or its inner functions use. */
  readonly kept: ReadonlySet<Variable>;
  readonly body: Block;
}

export interface Field {
  readonly key: Expression | undefined;
  readonly value: Expression;
  readonly line: number;
}

export interface Call {
  readonly kind: "call";
  readonly left: Expression;
  readonly method: string | undefined;
  readonly args: readonly Expression[];
  readonly line: number;
}

export interface Binary {
  readonly kind: "binary";
  readonly operator: string;
  readonly left: Expression;
  readonly right: Expression;
  readonly line: number;
}

export interface Index {
  readonly kind: "index";
  readonly left: Expression;
  readonly key: Expression;
  readonly line: number;
}

export type Target =
  | { readonly kind: "local" | "upvalue"; readonly variable: Variable }
  | { readonly kind: "global"; readonly name: string; readonly line: number }
  | Index;

export type Constant = undefined | boolean | number | string;

export type Expression =
  | { readonly kind: "constant"; readonly value: Constant }
  | { readonly kind: "varargs" }
  | { readonly kind: "parentheses"; readonly inner: Expression }
  | { readonly kind: "unary"; readonly operator: string; readonly operand: Expression; readonly line: number }
  | { readonly kind: "table"; readonly fields: readonly Field[] }
  | Target
  | FunctionBody
  | Call
  | Binary;

export interface Branch {
  readonly condition: Expression;
  readonly body: Block;
}

export interface ForLoop {
  readonly kind: "numeric for" | "generic for";
  readonly variables: readonly Variable[];
  readonly values: readonly Expression[];
  readonly body: Block;
  readonly line: number;
}

export interface Assignment {
  readonly kind: "assign";
  readonly targets: readonly Target[];
  readonly values: readonly Expression[];
  readonly line: number;
}

export type Statement =
  | {
      readonly kind: "declare";
      readonly variables: readonly Variable[];
      readonly values: readonly Expression[];
    }
  | { readonly kind: "do"; readonly body: Block }
  | { readonly kind: "if"; readonly branches: readonly Branch[]; readonly otherwise: Block }
  | ({ readonly kind: "while" | "repeat" } & Branch)
  | { readonly kind: "return"; readonly values: readonly Expression[] }
  | { readonly kind: "break" }
  | Assignment
  | ForLoop
  | Call;

export type Block = readonly Statement[];
