/** Calls of Lua functions from the host, the libraries and the operators. */
import { all, apply, callee, enter, first } from "./calls.ts";
import { complete } from "./routines.ts";
import { charge, ROOT, vm } from "./state.ts";
import type { Results, Routine, Value } from "./table.ts";
import { failOnType, metamethod } from "./values.ts";

/** For the frames between a library function or an operator and the function that it calls. */
const CALLBACK_WORDS = 160;

export function callMetamethod(handler: Value, args: readonly Value[]): Value {
  const { frame } = vm;
  if (typeof handler !== "function" && metamethod(handler, "__call") === undefined)
    failOnType("call", handler);
  const result = first(complete(apply(handler, args, CALLBACK_WORDS)));
  vm.frame = frame;
  return result;
}

function begin(target: Value, args: readonly Value[]): Results {
  charge(4 + args.length);
  return callee(enter(ROOT.sites, CALLBACK_WORDS + args.length), 0, target)(...args);
}

/** A call from the host or a library function, which cannot be suspended. */
export function call(target: Value, args: readonly Value[]): readonly Value[] {
  const { frame, options } = vm;
  if (options === undefined) throw new Error("Lua is called only within a run");
  const results = all(complete(begin(target, args)));
  vm.frame = frame;
  return results;
}

/** A call as a routine, whose result is always an array. */
export function* calling(target: Value, args: readonly Value[]): Routine {
  const { frame } = vm;
  const results = all(yield begin(target, args));
  vm.frame = frame;
  return results;
}

/** A call from a `suspendable` function: the results in a direct run, else a routine that gives them. */
export function startCall(target: Value, args: readonly Value[]): readonly Value[] | Routine {
  return vm.isResumable ? calling(target, args) : call(target, args);
}
