/** Takes the place of Lua's compiler and libraries in the bundle: the playground refuses scripts, and needs the room. */
import { LuaTable } from "../../../src/data/lua/runtime/table.ts";

export function compile(): never {
  throw new Error("Lua is not part of the playground");
}

export const createGlobals = (): LuaTable => LuaTable.of({});

export const protectGlobals = (table: LuaTable): LuaTable => table;
