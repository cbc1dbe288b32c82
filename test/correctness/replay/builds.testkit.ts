/** The state machine of a shard, as the last release has it and as it is today, side by side in one process. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { build } from "rolldown";
import type * as Testkit from "../../../src/data/data.testkit.ts";
import type { Meter } from "../../../src/data/engine/limits/meter.ts";
import type { decodeBatch } from "../../../src/data/shard/batch-codec.ts";
import { ROOT } from "../../release/scripts/readme.testkit.ts";

export type Build = typeof Testkit & {
  readonly Meter: typeof Meter;
  readonly decodeBatch: typeof decodeBatch;
  readonly PEER_VERSION: number;
};

const EXPORTS = [
  ["*", "src/data/data.testkit.ts"],
  ["{ Meter }", "src/data/engine/limits/meter.ts"],
  ["{ decodeBatch }", "src/data/shard/batch-codec.ts"],
  ["{ PEER_VERSION }", "src/core/world.ts"],
] as const;

/** Each replaces the value after this text in the sources. */
export type Limits = Readonly<Record<string, number>>;

/** Limits that short commands reach. */
export const LOW_LIMITS: Limits = {
  "const MAX_WORK =": 1500,
  "const MAX_WRITTEN_BYTES =": 20_000,
  "const MAX_REPLY_BYTES =": 30_000,
  "const MAX_ENTRY_BYTES =": 80_000,
  "const MAX_BUFFERED_BYTES =": 25_000,
  "const MAX_DIRECT_STEPS =": 8000,
  "const PIECE =": 7,
  "  accesses:": 400,
  "  accessesPerTurn:": 150,
};

/** Writes the commit's sources into the folder. */
export function extract(folder: string, commit: string): string {
  mkdirSync(folder);
  const archive = join(folder, "sources.tar");
  execFileSync("git", ["archive", "--output", archive, commit, "src/core", "src/api", "src/data"], {
    cwd: ROOT,
  });
  execFileSync("tar", ["-xf", archive], { cwd: folder });
  return folder;
}

/** Bundles the sources below `root` as `file`, and loads that. */
export async function load(root: string, file: string, limits: Limits): Promise<Build> {
  const lines = EXPORTS.map(([what, path]) => `export ${what} from ${JSON.stringify(join(root, path))};`);
  writeFileSync(`${file}.mjs`, lines.join("\n"));
  const unmet = new Map(Object.entries(limits));
  const lower = (code: string): string =>
    [...unmet].reduce((text, [start, value]) => {
      const changed = text.replace(new RegExp(`(?<=${start} )[^,;]*`), String(value));
      if (changed !== text) unmet.delete(start);
      return changed;
    }, code);
  await build({
    input: `${file}.mjs`,
    platform: "node",
    tsconfig: false,
    plugins: [
      {
        name: "low-limits",
        transform: {
          filter: { id: /(limits.cost|scripts.limits|engine.work|open-keys|short-run|packed-hash)\.ts$/ },
          handler: lower,
        },
      },
    ],
    output: { file: `${file}.cjs`, format: "cjs", strict: true },
  });
  if (unmet.size > 0) throw new Error(`${root} has no limit ${[...unmet.keys()].join(", ")}`);
  return createRequire(import.meta.url)(`${file}.cjs`) as Build;
}
