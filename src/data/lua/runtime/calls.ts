/**
 * Function calls. A Lua function is a JavaScript function, and all JavaScript stack use is accounted for in
 * advance.
 */
import { allocate, charge, checkStack, type Frame, type Site, STACK_WORDS, vm } from "./state.ts";
import type { LuaFunction, Results, Value } from "./table.ts";
import { failOnType, metamethod } from "./values.ts";

/** Up to this depth a tail call is an ordinary call, which is faster. */
export const DIRECT_TAIL_CALL_WORDS = STACK_WORDS / 16;

export function enter(sites: readonly Site[], words: number): Frame {
  return { parent: vm.frame, words: checkStack(words), sites, at: 0 };
}

export function locate(frame: Frame, at: number): void {
  frame.at = at;
  vm.frame = frame;
}

/** Resolves the function to call for a value at a site. */
export function callee(frame: Frame, at: number, value: Value): LuaFunction {
  locate(frame, at);
  return typeof value === "function" ? value : throughMetamethod(value);
}

function throughMetamethod(value: Value): LuaFunction {
  const handler = metamethod(value, "__call");
  if (typeof handler !== "function") return failOnType("call", value, "first");
  return (...args) => apply(handler, [value, ...args]);
}

/** A call from the current frame whose arguments take an amount of stack that the compiler could not know. */
export function apply(target: Value, args: readonly Value[], words = 32): Results {
  const { parent, sites, at } = vm.frame;
  charge(4 + args.length);
  const frame: Frame = { parent, words: checkStack(words + args.length), sites, at };
  return callee(frame, at, target)(...args);
}

/** Returned in place of results, for the nearest caller that needs them to make the call. */
export const PENDING: readonly Value[] = [];
let pending: { readonly frame: Frame; readonly target: Value; readonly args: readonly Value[] } | undefined;

export function tailCall(target: LuaFunction, args: readonly Value[]): Results {
  if (vm.frame.words < DIRECT_TAIL_CALL_WORDS) return apply(target, args);
  pending = { frame: vm.frame, target, args };
  return PENDING;
}

export const tailCallParent = (): Frame => pending!.frame.parent!;

/** Makes the pending call as if `parent` had made it. */
export function makeTailCall(parent: Frame): Results {
  const { frame, target, args } = pending!;
  pending = undefined;
  vm.frame = { parent, words: parent.words, sites: frame.sites, at: frame.at };
  return apply(target, args, 64);
}

function finishTailCalls(): Results {
  const parent = tailCallParent();
  for (;;) {
    const results = makeTailCall(parent);
    if (results !== PENDING) return results;
  }
}

const isList = Array.isArray as (results: Results) => results is readonly Value[];

export function first(results: Results): Value {
  if (!isList(results)) return results as Value;
  return results === PENDING ? first(finishTailCalls()) : results[0];
}

export function all(results: Results): readonly Value[] {
  if (!isList(results)) return [results as Value];
  return results === PENDING ? all(finishTailCalls()) : results;
}

/** Appends to a list that the caller owns. */
export function extend(list: Value[], more: readonly Value[]): Value[] {
  allocate(8 * more.length);
  for (let i = 0; i < more.length; i++) list.push(more[i]);
  return list;
}
