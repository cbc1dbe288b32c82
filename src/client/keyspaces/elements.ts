/** Iterates over the elements of one set or map. */
import { type ElementScan, scanElements } from "../../api/types/key/calls.ts";
import type { Caller } from "../calls/caller.ts";
import { READ_OPTIONS, type ReadOptions } from "../calls/options.ts";
import type { Names } from "../schema/names.ts";
import { PAGE_OPTIONS, pageSizeArg } from "./scan.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";

export type ElementOptions = ReadOptions & {
  /** Approximate number of elements per request. Default 500, at most 10 000. */
  readonly pageSize?: number;
};

const ELEMENT_OPTIONS: OptionNames<Omit<ElementOptions, keyof ReadOptions>> = {
  pageSize: PAGE_OPTIONS.pageSize,
};

/** Yields the scan's results page by page. */
export async function* elements(
  caller: Caller,
  name: ElementScan,
  names: Names,
  key: string,
  { pageSize, ...options }: ElementOptions,
): AsyncGenerator<readonly Uint8Array[], void, undefined> {
  checkOptions(options, ELEMENT_OPTIONS, READ_OPTIONS);
  const inside = names.inside(key);
  const target = { kind: "keys", keyspace: names.keyspace, keys: [inside] } as const;
  const size = pageSizeArg(pageSize);
  let from: Uint8Array | null = new Uint8Array(0);
  while (from !== null) {
    const { rest, decode }: ReturnType<typeof scanElements> = scanElements(name, from, size);
    const page = decode(
      await caller.read(target, { kind: "command", name, args: [inside, ...rest] }, options),
    );
    yield page.elements;
    from = page.next;
  }
}
