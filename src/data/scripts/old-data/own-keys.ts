/** In log entries from before version 13, a script lists and counts the keys that it may use, as if there were no others. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import { firstSlotsOf } from "../../../core/placement/slots.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import type { Args } from "../../engine/contract.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";
import type { Scope } from "../../engine/state/scope.ts";
import type { Task } from "../../engine/work.ts";

type Perform = (name: string, args: Args) => Task<Reply>;
type Page = readonly [next: Uint8Array | null, keys: Args];

const PAGE_RECORDS = binaryBytes("10000");
/** Random keys that are drawn before the first own key has to do. */
const DRAWS = 64;

const NO_WHOLE_SHARD = new Failure(
  "ERR A script cannot list or count the keys of a keyspace that is placed by range, or was resharded",
);

/** `name`: `.scan`, `.dbsize` or `.randomkey`, which `perform` runs over the whole shard. */
export function* listOwnKeys(
  { unit, slots, isKeyGroup, shard, shards }: Scope,
  version: number,
  lacksKeys: boolean,
  perform: Perform,
  name: string,
  args: Args,
): Task<Reply> {
  if (isKeyGroup === true) {
    if (lacksKeys || slots?.takesAllWrites(firstSlotsOf(shard, shards)) === false) return NOT_HERE;
    return yield* listOnly((key) => keyGroupOf(key) === shard, perform, name, args);
  }
  if (unit !== undefined || (slots !== undefined && version < SINCE.reshardedScans)) return NO_WHOLE_SHARD;
  if (slots === undefined || (name === ".dbsize" && slots.phase === "idle"))
    return yield* perform(name, args);
  return yield* listOnly((key) => slots.takesWrites(binaryString(key)), perform, name, args);
}

function* listOnly(
  isOwn: (key: Uint8Array) => boolean,
  perform: Perform,
  name: string,
  args: Args,
): Task<Reply> {
  function* scan(scanArgs: Args): Task<Page | Failure> {
    const page = (yield* perform(".scan", scanArgs)) as Page | Failure;
    return page instanceof Failure ? page : [page[0], page[1].filter(isOwn)];
  }
  if (name === ".scan") return yield* scan(args);
  const counts = name === ".dbsize";
  for (let left = counts ? 0 : DRAWS; left > 0; left--) {
    const key = yield* perform(name, args);
    if (!(key instanceof Uint8Array) || isOwn(key)) return key;
  }
  let count = 0;
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const page: Page | Failure = yield* scan([from, PAGE_RECORDS, EMPTY, EMPTY]);
    if (page instanceof Failure) return page;
    if (!counts && page[1].length > 0) return page[1][0]!;
    count += page[1].length;
    from = page[0];
  }
  return counts ? count : null;
}
