/** The ledgers of a cluster, over HTTP. */
import type { JsonEntry } from "../../client/ledger/receipts.ts";
import { MAX_ENTRIES } from "../../api/types/ledger/limits.ts";
import { isHead, type LedgerHead } from "../../api/types/ledger/verify.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { JsonBytes } from "../../server/http/data/inputs.ts";
import { CliError } from "../failure.ts";
import { change, lookUp, type Reached } from "../remote/http-client.ts";
import { collect, encoded, ENCODING, wholeKey } from "../queues/remote.ts";
import { textOf } from "../queues/text.ts";

export interface NamedHead extends LedgerHead {
  /** The whole key, as Redis clients write it. */
  readonly name: string;
}

export async function listLedgers(url: string, keyspace: string): Promise<NamedHead[]> {
  const listed: (LedgerHead & { key: JsonBytes })[] = await collect(
    url,
    `/v1/keyspaces/${keyspace}/ledgers`,
    {},
    "ledgers",
    Infinity,
  );
  return listed.map(({ key, ...head }) => ({ name: wholeKey(keyspace, textOf(key)), ...head }));
}

type Query = Readonly<Record<string, string | number>>;

export class RemoteLedger {
  readonly reached: Reached;
  readonly name: string;
  readonly #path: string;
  readonly #query: Query;

  constructor(reached: Reached, name: string, query: Query = {}) {
    const owner = reached.status.keyspaces.find(
      (each) => each.name !== DEFAULT_KEYSPACE && name.startsWith(`${each.name}:`),
    )?.name;
    this.reached = reached;
    this.name = name;
    this.#path = `/v1/keyspaces/${owner ?? DEFAULT_KEYSPACE}/ledgers/${encoded(owner === undefined ? name : name.slice(owner.length + 1))}`;
    this.#query = query;
  }

  /** The ledger as held by the replica at `url`. */
  copyAt(url: string): RemoteLedger {
    return new RemoteLedger({ ...this.reached, url }, this.name, { consistency: "stale" });
  }

  get<T>(below: string, query: Query = {}): Promise<T> {
    return lookUp(this.reached.url, this.#at(below, query)) as Promise<T>;
  }

  post<T>(below: string, body: object): Promise<T> {
    return change(this.reached.url, this.#at(below, {}), body, "kvorum ledger ls") as Promise<T>;
  }

  async head(size?: number): Promise<LedgerHead> {
    const head = await this.get("", size === undefined ? {} : { size });
    if (isHead(head)) return { size: head.size, root: head.root };
    throw new CliError(
      `${this.reached.url} answered with what is not a head`,
      "Name another node with --url.",
    );
  }

  /** Reports a missing ledger as an error, so that a typo does not verify as an empty one. */
  async existing(): Promise<LedgerHead> {
    const head = await this.head();
    if (head.size > 0) return head;
    throw new CliError(`there is no ledger ${this.name}`, "List them with: kvorum ledger ls");
  }

  /** The first `size` entries, or as many of them as the server has. */
  async *pages(size: number): AsyncGenerator<readonly JsonEntry[], void, undefined> {
    for (let from = 0; from < size;) {
      const { entries } = await this.get<{ entries: JsonEntry[] }>("/entries", {
        from,
        limit: Math.min(MAX_ENTRIES, size - from),
      });
      if (entries.length === 0) return;
      from += entries.length;
      yield entries;
    }
  }

  #at(below: string, query: Query): string {
    const pairs = Object.entries({ ...ENCODING, ...this.#query, ...query }).map((pair) => pair.join("="));
    return `${this.#path}${below}?${pairs.join("&")}`;
  }
}
