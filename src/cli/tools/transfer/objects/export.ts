/** Takes the objects out of the keys of an export, and leaves out what only their running servers need. */
import { isKeyOfServers, isSideKey, prefixIn } from "../../../../api/objects/keys.ts";
import { ALARMS_KEY, SERVERS_KEY, SIGNATURES_KEY } from "../../../../api/objects/served.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { plural } from "../../../../core/text/plural.ts";
import { printable } from "../../../shared/text/printable.ts";
import { binaryOf } from "../items.ts";
import { textOf } from "../link.ts";
import { Findings, type TransferReport } from "../report.ts";
import type { Server } from "../server.ts";
import { type Address, addressOf, keysOf } from "./address.ts";
import { type Scan, watchDeliveries } from "./deliveries.ts";
import { jsonText, UNSETTLED } from "./lines.ts";
import { CONCURRENT_READS, named, ObjectReader } from "./reader.ts";

export const objectsText = (objects: number, rows: number): string =>
  plural(objects, "object") + (rows > 0 ? ` with ${plural(rows, "row")}` : "");

export class ObjectExport {
  objects = 0;
  rows = 0;
  readonly unsettled: Findings;
  readonly #server: Server;
  readonly #reader: ObjectReader;
  readonly #renamed: (key: string) => string;
  readonly #unread: Findings;
  /** The prefixes of the keyspaces that have objects. In others, a key such as `alarms` is a program's own. */
  readonly #prefixes = new Set<string>();
  readonly #undecided: string[] = [];
  readonly #kept = new Set<string>();
  /** The key of the last object that was written. */
  #lastKey = "";

  constructor(server: Server, renamed: (key: string) => string, report: TransferReport) {
    this.#server = server;
    this.#reader = new ObjectReader(server.link, report);
    this.#renamed = renamed;
    this.unsettled = new Findings(report, "unsettled:");
    this.#unread = new Findings(report, "copying as stored, not as an object:");
  }

  /** Before the first key is taken. Returns what gives the last lines, on which an import stops. */
  async begin(scan: Scan): Promise<() => Promise<string[]>> {
    const receivers = await watchDeliveries(this.#server, this.#reader, scan);
    const mayHaveSender = (address: Address): boolean =>
      this.objects > Number(keysOf(address)[0] === this.#lastKey);
    return async () =>
      (await receivers()).filter(mayHaveSender).map((address) => {
        this.unsettled.add(address.prefix + binaryOf(address.name), UNSETTLED);
        const line = {
          ...named(address, this.#renamed(address.prefix)),
          type: address.type,
          unsettled: true,
        };
        return `${printable(jsonText(line))}\n`;
      });
  }

  /** Yields the text of the objects among these keys, and returns the keys to copy as they are. */
  async *take(keys: readonly string[], onRead: (keys: number) => void): AsyncGenerator<string, string[]> {
    const others: string[] = [];
    const found: (readonly [Address, as: string])[] = [];
    for (const key of keys) {
      const prefix = prefixIn(key);
      const [inner, as, address] = [key.slice(prefix.length), this.#renamed(prefix), addressOf(key)];
      if (prefixIn(as) !== as) others.push(key);
      else if (address !== null) found.push([address, as]);
      else if (isKeyOfServers(inner)) this.#undecided.push(key);
      else if (!isSideKey(inner)) others.push(key);
    }
    while (found.length > 0) {
      const some = found.splice(0, CONCURRENT_READS);
      const reads = await Promise.allSettled(some.map(([address, as]) => this.#reader.read(address, as)));
      for (const [at, read] of reads.entries()) {
        const [address] = some[at]!;
        try {
          if (read.status === "rejected") throw read.reason;
          let count = 0;
          for await (const lines of read.value) {
            count += lines.length;
            yield lines.map((line) => `${line}\n`).join("");
          }
          this.objects += Math.min(count, 1);
          if (count > 0) [this.#lastKey] = keysOf(address);
          this.rows += Math.max(count - 1, 0);
          this.#prefixes.add(address.prefix);
        } catch (error) {
          if (!(error instanceof CodecError)) throw error;
          this.#unread.add(keysOf(address)[0], error.message);
          others.push(...keysOf(address));
          // Its timers need their index.
          if (address.type === "served") this.#kept.add(address.prefix + ALARMS_KEY);
        }
      }
      onRead(some.length);
    }
    return others;
  }

  /** In the end: the keys that only have the name of one that servers keep. */
  async rest(): Promise<string[]> {
    for (const prefix of new Set(this.#undecided.map(prefixIn))) {
      const types = await this.#server.link.all(
        [SERVERS_KEY, SIGNATURES_KEY].map((key) => ["TYPE", prefix + key]),
      );
      // A class that is served, and has no object yet.
      if (types.map(textOf).join() === "directory,hash") this.#prefixes.add(prefix);
    }
    const isOfServers = (key: string): boolean => this.#prefixes.has(prefixIn(key)) && !this.#kept.has(key);
    return this.#undecided.filter((key) => !isOfServers(key));
  }
}
