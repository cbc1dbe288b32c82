/** Builds the read-only table of globals from the libraries. */
import { LuaTable, type Value, fail } from "../runtime/table.ts";
import { isTable, STRING_METATABLE, toText } from "../runtime/values.ts";
import type { Library } from "./arguments.ts";
import { BASE } from "./base.ts";
import { BIT } from "./bit.ts";
import { CJSON } from "./cjson.ts";
import { CMSGPACK } from "./cmsgpack.ts";
import { COROUTINE } from "./coroutine.ts";
import { MATH } from "./math.ts";
import { STRING } from "./string.ts";
import { STRUCT } from "./struct.ts";
import { TABLE } from "./table.ts";

const LIBRARIES = {
  string: LuaTable.of(STRING),
  table: LuaTable.of(TABLE),
  math: LuaTable.of(MATH),
  bit: LuaTable.of(BIT),
  cjson: LuaTable.of(CJSON),
  cmsgpack: LuaTable.of(CMSGPACK),
  struct: LuaTable.of(STRUCT),
};

/** For hosts to add to the globals. A direct run that creates a coroutine exceeds the limit `piece`. */
export const coroutine = LuaTable.of(COROUTINE);

STRING_METATABLE.set("__index", LIBRARIES.string);
freeze(STRING_METATABLE);

function freeze(value: Value): void {
  if (!isTable(value) || value.readOnly) return;
  value.readOnly = true;
  freeze(value.metatable);
  value.pairs().forEach(freeze);
}

function missingGlobal(_globals?: Value, key?: Value): never {
  const name = toText(key) ?? fail("Second argument to luaProtectedTableError must be a string or number");
  return fail(`Script attempted to access nonexistent global variable '${name}'`);
}

/** Makes the table and all that it reaches read-only, and reading a missing entry an error. */
export function protectGlobals(table: LuaTable): LuaTable {
  table.metatable = LuaTable.of({ __index: missingGlobal });
  freeze(table.metatable);
  freeze(table);
  return table;
}

export function createGlobals(extra: Library = {}): LuaTable {
  const globals = LuaTable.of({ ...BASE, ...LIBRARIES, ...extra });
  globals.set("_G", globals);
  return protectGlobals(globals);
}
