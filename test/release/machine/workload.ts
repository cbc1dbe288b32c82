/** Creates, overwrites and deletes records from the host, and remembers what the node has acknowledged. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Redis } from "ioredis";
import { inParallel } from "../../../src/server/backup/attempts.ts";
import { SimulatedRandom } from "../../../src/sim/simulated-random.ts";
import { WAIT_LIMIT_MS } from "./host.ts";

/** The sizes reach LevelDB, the slots that need a busy flush, and those that do not. */
const KINDS = [
  { type: "string", bytes: 30, writers: 16 },
  { type: "string", bytes: 10_000, writers: 32 },
  { type: "string", bytes: 300_000, writers: 1 },
  { type: "hash", bytes: 30, writers: 16 },
  { type: "hash", bytes: 4000, writers: 48 },
] as const;
type Kind = (typeof KINDS)[number];
const ABSENT = 0;

interface Entry {
  readonly kind: Kind;
  readonly id: number;
  /** The acknowledged version, and then that of a write whose outcome is unknown. */
  versions: number[];
}

/** A value begins with its version, and does not compress. */
function valueOf({ kind, id }: Entry, version: number): string | null {
  if (version === ABSENT) return null;
  const noise = createHash("shake128", { outputLength: kind.bytes }).update(`${id} ${version}`);
  return `version ${version}: ${noise.digest("base64")}`.slice(0, kind.bytes);
}

function commandOf({ kind, id }: Entry, verb: "GET" | "SET" | "DEL"): [string, ...string[]] {
  return kind.type === "hash" ? [`H${verb}`, `hash-${id % 50}`, `field-${id}`] : [verb, `string-${id}`];
}

export class Workload {
  acknowledged = 0;
  isWriting = false;
  #deleted = 0;
  readonly #port: number;
  readonly #random = new SimulatedRandom(1);
  readonly #entries: Entry[] = [];
  /** Each writer has its own records, so that their order of writes is known. */
  readonly #writers = KINDS.flatMap((kind) =>
    Array.from({ length: kind.writers }, () => ({ kind, live: [] as Entry[] })),
  );

  constructor(port: number) {
    this.#port = port;
  }

  /** Writes until the connection ends. */
  async write(): Promise<void> {
    const redis = await this.#connect();
    this.isWriting = true;
    await Promise.all(
      this.#writers.map(async ({ kind, live }) => {
        while (redis.status === "ready" && redis.stream.writable) await this.#writeOne(redis, kind, live);
      }),
    );
    this.isWriting = false;
  }

  /** Reads every record, also the deleted ones. Returns a summary, or throws if one is wrong. */
  async check(): Promise<string> {
    const redis = await this.#connect();
    const wrong: string[] = [];
    await inParallel(this.#entries, 64, async (entry) => {
      const command = commandOf(entry, "GET");
      const value = await redis.call(...command);
      const found = entry.versions.find((version) => valueOf(entry, version) === value);
      if (found !== undefined) entry.versions = [found];
      else
        wrong.push(
          `${command.join(" ")} gives ${String(value).slice(0, 16)}, not version ${entry.versions.join(" or ")}`,
        );
    });
    redis.disconnect();
    assert.ok(
      wrong.length === 0,
      `${wrong.length} records are wrong (version ${ABSENT} is absent):\n${wrong.slice(0, 20).join("\n")}`,
    );
    return `${this.#entries.length} records are right after ${this.acknowledged} writes, ${this.#deleted} of them deletions`;
  }

  /** A record is left alone after its deletion or an unknown outcome, since another write would hide a fault. */
  async #writeOne(redis: Redis, kind: Kind, live: Entry[]): Promise<void> {
    const old = this.#random.chance(0.6) ? live.shift() : undefined;
    const entry = old ?? { kind, id: this.#entries.length, versions: [ABSENT] };
    if (old === undefined) this.#entries.push(entry);
    const version = old !== undefined && this.#random.chance(0.3) ? ABSENT : entry.versions[0]! + 1;
    const value = valueOf(entry, version);
    entry.versions.push(version);
    try {
      await (value === null
        ? redis.call(...commandOf(entry, "DEL"))
        : redis.call(...commandOf(entry, "SET"), value));
    } catch {
      // The machine went down, or was too slow. `check` accepts both versions.
      return;
    }
    entry.versions = [version];
    this.acknowledged++;
    if (value === null) this.#deleted++;
    else live.push(entry);
  }

  async #connect(): Promise<Redis> {
    const redis = new Redis(this.#port, "127.0.0.1", {
      lazyConnect: true,
      commandTimeout: WAIT_LIMIT_MS,
      retryStrategy: () => null,
    });
    // A broken connection also rejects its commands.
    await redis.on("error", () => undefined).connect();
    return redis;
  }
}
