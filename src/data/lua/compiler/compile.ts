/** Compiles Lua source to a JavaScript function, and checks the generated code before it is evaluated. */
import { pow } from "../runtime/elementary.ts";
import { all, apply, callee, enter, extend, first, tailCall } from "../runtime/calls.ts";
import {
  argTable,
  ARITHMETIC,
  assign,
  concat,
  construct,
  equal,
  field,
  index,
  length,
  less,
  lessOrEqual,
  loopNumber,
  modulo,
  reserve,
} from "../runtime/operators.ts";
import { waits } from "../runtime/routines.ts";
import { allocate, charge, keeper, keeping, keepLocals, vm } from "../runtime/state.ts";
import { type LuaFunction, LuaError } from "../runtime/table.ts";
import { NOTHING } from "../runtime/values.ts";
import { Parser } from "./parser.ts";
import { FunctionCompiler } from "./statements.ts";
import { JavaScriptWriter } from "./writer.ts";

const MAX_SOURCE_BYTES = 256 * 1024;
/** More than a lock or a rate limiter has, and less than the scripts of a job queue. */
const LARGE_SOURCE_BYTES = 4096;

let noteLargeChunk: () => void;
/** Resolves when this process first compiles a large chunk, so that the host can tune the JavaScript engine. */
export const largeChunkCompiled: Promise<void> = new Promise((resolve) => (noteLargeChunk = resolve));

/** The only bindings that generated code can access. */
const RUNTIME = {
  ...ARITHMETIC,
  all,
  allocate,
  apply,
  argTable,
  assign,
  callee,
  charge,
  concat,
  construct,
  enter,
  equal,
  extend,
  first,
  field,
  index,
  keeper,
  keeping,
  keepLocals,
  length,
  less,
  lessOrEqual,
  loopNumber,
  modulo,
  NOTHING,
  pow,
  reserve,
  tailCall,
  vm,
  waits,
};

const WORDS = [
  ...Object.keys(RUNTIME),
  ..."break else false for function if let return true typeof undefined var yield Infinity".split(" "),
  ..."K S F T V globals push words number [rutbh]\\d+".split(" "),
];
/** A second line of defence: matches any word, string or character that the compiler never emits. */
const FOREIGN = new RegExp(
  `\\b(?!(?:${WORDS.join("|")})\\b)[A-Za-z_]|(?<!"number)"(?!number")|[^\\w "(){}[\\].,;:?!=<>&+*/-]`,
);

/** The kind of run that a chunk is for. Both forms give the same results and are charged the same. */
export type Form = "direct" | "resumable";

/** The chunk as a function. Throws a `LuaError` if it is not Lua, or too large. */
export function compile(
  source: string,
  name: string,
  form: Form = "direct",
  nameInSyntaxErrors = name,
): LuaFunction {
  if (source.length > MAX_SOURCE_BYTES)
    throw new LuaError(`${name}: chunk has more than ${MAX_SOURCE_BYTES} bytes`);
  const chunk = new JavaScriptWriter(name, form === "resumable");
  new FunctionCompiler(chunk).write(new Parser(source, nameInSyntaxErrors).chunk());
  const code = chunk.lines.join("");
  if (FOREIGN.test(code)) throw new Error("the Lua compiler wrote code outside its vocabulary");
  if (source.length >= LARGE_SOURCE_BYTES) noteLargeChunk();
  const link = new Function("K", "S", ...Object.keys(RUNTIME), `"use strict";return ${code}`);
  return link(chunk.strings, chunk.sites, ...Object.values(RUNTIME)) as LuaFunction;
}
