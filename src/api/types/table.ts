/**
 * The data types, by the names that TYPE replies. This table has their plain facts; their behaviour is in
 * data/types/table.ts, which does not compile without a descriptor for each entry here.
 */
import type { CommandName } from "../command-ids.ts";

interface TypeFacts {
  /** Stored in the low four bits of a key's header. Never changed or reused; 15 is taken too. */
  readonly code: number;
  /** What `GET /keys?type=` calls the type, if not by its name. */
  readonly httpName?: string;
  /** The command that returns a key's size. Exactly the types that Redis has too have one. */
  readonly size?: CommandName;
  /** The ids of its element records say everything, so a whole collection is loaded without values. */
  readonly valueless?: true;
  /** Set if its keys are listed without a scan: the stored letter of the index space, and the command. */
  readonly index?: { readonly letter: string; readonly list: string };
  /** Set for a collection that merging keyspaces can hold: the commands that reconcile its elements. */
  readonly merging?: {
    readonly scan: string;
    readonly find: string;
    readonly add: string;
    readonly remove: string;
  };
}

export const TYPES = {
  string: { code: 1, httpName: "value", size: "strlen" },
  hash: {
    code: 2,
    httpName: "map",
    size: "hlen",
    merging: { scan: ".hscan", find: "hmget", add: "hset", remove: "hdel" },
  },
  list: { code: 4, size: "llen" },
  set: {
    code: 3,
    size: "scard",
    valueless: true,
    merging: { scan: ".sscan", find: "smismember", add: "sadd", remove: "srem" },
  },
  zset: {
    code: 5,
    httpName: "sorted-set",
    size: "zcard",
    merging: { scan: ".zscan", find: "zmscore", add: "zadd", remove: "zrem" },
  },
  stream: { code: 6, size: "xlen" },
  lock: { code: 7, index: { letter: "o", list: ".locks" } },
  queue: { code: 9, index: { letter: "q", list: ".queues" } },
  ledger: { code: 10, index: { letter: "g", list: ".ledgers" } },
  directory: { code: 11, index: { letter: "y", list: ".directories" } },
} as const satisfies Record<string, TypeFacts>;

export type TypeName = keyof typeof TYPES;

export const TYPE_NAMES = Object.keys(TYPES) as readonly TypeName[];

export interface NamedType extends TypeFacts {
  readonly name: TypeName;
}

export const ALL_TYPES: readonly NamedType[] = TYPE_NAMES.map((name) => ({ name, ...TYPES[name] }));

/** Undefined for any other text, such as "none", or the type of a Redis module. */
export const typeNamed = (name: string): NamedType | undefined =>
  ALL_TYPES.find((type) => type.name === name);
