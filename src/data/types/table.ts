/** The descriptors of all data types. Their plain facts are in api/types/table.ts. */
import { ALL_TYPES, type TypeName } from "../../api/types/table.ts";
import type { DataType } from "./descriptor.ts";
import { directoryType } from "./directory/type.ts";
import { hashType } from "./hash/type.ts";
import { ledgerType } from "./ledger/type.ts";
import { listType } from "./list/type.ts";
import { lockType } from "./lock/type.ts";
import { queueType } from "./queue/type.ts";
import { setType } from "./set/type.ts";
import { sortedSetType } from "./sorted-set/type.ts";
import { streamType } from "./stream/type.ts";
import { stringType } from "./string/type.ts";

export const DATA_TYPES: { readonly [Name in TypeName]: DataType<Name> } = {
  string: stringType,
  hash: hashType,
  list: listType,
  set: setType,
  zset: sortedSetType,
  stream: streamType,
  lock: lockType,
  queue: queueType,
  ledger: ledgerType,
  directory: directoryType,
};

const UNKNOWN: DataType = { commands: [] };

const BY_CODE = new Map<number, DataType>(ALL_TYPES.map(({ name, code }) => [code, DATA_TYPES[name]]));

/** The descriptor for a header's type code. A code that no type has gets the defaults. */
export const dataTypeOf = (code: number): DataType => BY_CODE.get(code) ?? UNKNOWN;
