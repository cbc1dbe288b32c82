/** A stub for Lua's compiler and libraries, to keep the bundle small. The playground refuses scripts. */
import { LuaTable } from "../../../src/data/lua/runtime/table.ts";

export function compile(): never {
  throw new Error("Lua is not part of the playground");
}

export const createGlobals = (): LuaTable => LuaTable.of({});

export const protectGlobals = (table: LuaTable): LuaTable => table;

export const coroutine = undefined;

export const largeChunkCompiled: Promise<void> = new Promise(() => undefined);
