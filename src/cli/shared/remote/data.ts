/** The data routes of a cluster, with the types that their schemas give the answers. */
import { isDatabase } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { JsonBytes } from "../../../server/http/data/inputs.ts";
import type { DataAnswers } from "../../../server/http/data/routes.ts";
import { quote } from "../resp/format-reply.ts";
import { change, lookUp, type Reached } from "./http-client.ts";

type PathIn<Route, Method extends string> = Route extends `${Method} ${infer Path}` ? Path : never;
type PathOf<Method extends string> = PathIn<keyof DataAnswers, Method>;
type AnswerTo<Route> = DataAnswers[Route & keyof DataAnswers];

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

/** The largest page that the routes allow. */
const PAGE_LIMIT = 1000;

/** Base64url also holds names such as `..`, which a path cannot. */
export const encoded = (name: string): string => Buffer.from(name).toString("base64url") || "=";

/** A keyspace at one node, or one key of it. */
export class RemoteData {
  readonly #url: string;
  readonly #keyspace: string;
  readonly #key: string | undefined;

  constructor(url: string, keyspace: string, key?: string) {
    this.#url = url;
    this.#keyspace = keyspace;
    this.#key = key;
  }

  /** `name`: a whole key, as Redis clients write it. */
  static ofKey({ url, status }: Reached, name: string): RemoteData {
    const keyspaces = status.keyspaces.map((keyspace) => keyspace.name);
    const owner = ownerOf(keyspaces, name);
    return new RemoteData(url, owner ?? DEFAULT_KEYSPACE, owner ? name.slice(owner.length + 1) : name);
  }

  /** `element` stands for the parameter of the path that follows the key. */
  get<Path extends PathOf<"GET">>(path: Path, query: Query = {}, element = "") {
    return lookUp(this.#url, this.#at(path, query, element)) as Promise<AnswerTo<`GET ${Path}`>>;
  }

  /** `checkCommand`: a command that shows whether the change was made. */
  post<Path extends PathOf<"POST">>(path: Path, body: object, checkCommand: string) {
    return change(this.#url, this.#at(path, {}, ""), body, checkCommand) as Promise<AnswerTo<`POST ${Path}`>>;
  }

  delete<Path extends PathOf<"DELETE">>(
    path: Path,
    element: string,
    checkCommand: string,
    query: Query = {},
  ) {
    const at = this.#at(path, query, element);
    return change(this.#url, at, undefined, checkCommand, undefined, "DELETE") as Promise<
      AnswerTo<`DELETE ${Path}`>
    >;
  }

  #at(path: string, query: Query, element: string): string {
    const parameters = new URLSearchParams(this.#key === undefined ? {} : { keyEncoding: "base64url" });
    for (const [name, value] of Object.entries(query))
      if (value !== undefined) parameters.set(name, String(value));
    const filled = path.replace("{key}", encoded(this.#key ?? "")).replace(/\{\w+\}/, element);
    return `/v1/keyspaces/${this.#keyspace}${filled}${parameters.size === 0 ? "" : `?${parameters.toString()}`}`;
  }
}

/** Follows the cursors of a listing. */
export async function collect<Page extends { readonly cursor: string | null }, Item>(
  read: (paging: Query) => Promise<Page>,
  itemsOf: (page: Page) => readonly Item[],
  most = Infinity,
): Promise<Item[]> {
  const all: Item[] = [];
  for (let cursor: string | undefined; ;) {
    const page: Page = await read({ limit: Math.min(PAGE_LIMIT, most - all.length), cursor });
    all.push(...itemsOf(page));
    if (page.cursor === null || all.length >= most) return all;
    cursor = page.cursor;
  }
}

export const orderedKeyspaces = ({ status }: Reached): string[] =>
  status.keyspaces
    .filter(({ name, replication }) => promisesOf(replication).ordered && !isDatabase(name))
    .map(({ name }) => name);

/** The keyspace whose prefix a whole key has, if any. */
export const ownerOf = (keyspaces: readonly string[], name: string): string | undefined =>
  keyspaces.find((each) => each !== DEFAULT_KEYSPACE && !isDatabase(each) && name.startsWith(`${each}:`));

export const wholeKey = (keyspace: string, key: string): string =>
  keyspace === DEFAULT_KEYSPACE ? key : `${keyspace}:${key}`;

/** Bytes of an answer, for people: text as it is, anything else quoted. */
export const textOf = (value: JsonBytes): string =>
  typeof value === "string" ? value : quote(Buffer.from(value.base64, "base64"));
