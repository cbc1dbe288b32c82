/** Accesses a cluster's directories by the names that users type. */
import { setTimeout as sleep } from "node:timers/promises";
import type { DirectoryInfo, Placement } from "../../api/types/directory/replies.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { ListedDirectory } from "../../server/http/data/directories/routes.ts";
import { CliError } from "../failure.ts";
import { change, lookUp, type Reached } from "../remote/http-client.ts";
import { collect, encoded, ENCODING, orderedKeyspaces, wholeKey } from "../queues/remote.ts";
import { textOf } from "../queues/text.ts";
import { nearest } from "../text/suggest.ts";

export interface NamedDirectory extends DirectoryInfo {
  /** Its whole key. */
  readonly name: string;
}

const POLL_MS = 50;

export async function listDirectories(
  reached: Reached,
  keyspaces = orderedKeyspaces(reached),
): Promise<NamedDirectory[]> {
  const lists = keyspaces.map(async (keyspace) => {
    const listed: ListedDirectory[] = await collect(
      reached.url,
      `/v1/keyspaces/${keyspace}/directories`,
      {},
      "directories",
      Infinity,
    );
    return listed.map(({ key, ...info }) => ({ name: wholeKey(keyspace, textOf(key)), ...info }));
  });
  return (await Promise.all(lists)).flat().sort((a, b) => (a.name < b.name ? -1 : 1));
}

export class RemoteDirectory {
  readonly #url: string;
  readonly #path: string;

  /** Reports a missing directory as an error, so that a typo does not look like an empty one. */
  static async find(reached: Reached, name: string): Promise<RemoteDirectory> {
    const keyspace = reached.status.keyspaces.find(
      (each) => each.name !== DEFAULT_KEYSPACE && name.startsWith(`${each.name}:`),
    )?.name;
    const key = keyspace === undefined ? name : name.slice(keyspace.length + 1);
    const directory = new RemoteDirectory(reached.url, keyspace ?? DEFAULT_KEYSPACE, key);
    if ((await directory.info()).version > 0) return directory;
    const near = nearest(
      name,
      (await listDirectories(reached)).map((other) => other.name),
    );
    throw new CliError(
      `there is no directory ${name}.${near === null ? "" : ` Did you mean ${near}?`}`,
      "A directory exists once a server has joined it. List them with: kvorum directory ls",
    );
  }

  private constructor(url: string, keyspace: string, key: string) {
    this.#url = url;
    this.#path = `/v1/keyspaces/${keyspace}/directories/${encoded(key)}`;
  }

  info(): Promise<DirectoryInfo> {
    return lookUp(this.#url, this.#at("")) as Promise<DirectoryInfo>;
  }

  placement(key: string): Promise<Placement> {
    return lookUp(this.#url, this.#at("/owners", { of: key })) as Promise<Placement>;
  }

  keys(server: string | undefined, most: number): Promise<Placement[]> {
    return collect(
      this.#url,
      `${this.#path}/keys`,
      { ...ENCODING, ...(server !== undefined && { server }) },
      "keys",
      most,
    );
  }

  post<R>(verb: string, body: object): Promise<R> {
    return change(this.#url, this.#at(`/${verb}`), body, "kvorum directory show") as Promise<R>;
  }

  #at(below: string, query = {}): string {
    return `${this.#path}${below}?${new URLSearchParams({ ...ENCODING, ...query }).toString()}`;
  }
}

/** Needs no timeout: a server that does not hand over loses its lease. */
export async function polled<T>(read: () => Promise<T>, isDone: (value: T) => boolean): Promise<T> {
  for (;;) {
    const value = await read();
    if (isDone(value)) return value;
    await sleep(POLL_MS);
  }
}
