/** The URL parameters of the Data page. */
import { href, usePlace } from "../ui/index.ts";
import type { KeyType } from "./key/calls.ts";
import { type Bytes, fromQuery, inQuery } from "./text/bytes.ts";

export const EDITED_TYPES = ["string", "hash", "list", "set", "zset", "stream"] as const;
export type EditedType = (typeof EDITED_TYPES)[number];

/** The other types have pages of their own. */
export const PAGE_OF = { lock: "locks", queue: "queues", ledger: "ledgers", directory: "services" } as const;

export const TYPES = [...EDITED_TYPES, ...Object.keys(PAGE_OF)] as readonly KeyType[];

export const isEdited = (type: KeyType): type is EditedType => !(type in PAGE_OF);

export interface DataPlace {
  readonly keyspace: string;
  readonly q?: string;
  readonly type?: KeyType | undefined;
  readonly key?: Bytes | undefined;
  /** Default: a tree, where the search is a prefix. */
  readonly view?: "list" | undefined;
}

export const dataHref = ({ keyspace, q, type, key, view }: DataPlace, page = "data"): string =>
  href([page], {
    keyspace,
    q: q || undefined,
    type,
    view,
    ...(key !== undefined && inQuery("key", key)),
  });

export function useDataPlace(): Required<DataPlace> {
  const { query } = usePlace();
  return {
    keyspace: query.get("keyspace") ?? "default",
    q: query.get("q") ?? "",
    type: TYPES.find((type) => type === query.get("type")),
    view: query.get("view") === "list" ? "list" : undefined,
    key: fromQuery(query, "key") ?? undefined,
  };
}
