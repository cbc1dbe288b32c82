/**
 * This checkout against a release, which is built from the repository's history.
 *
 *   npm run bench:release -- [COMMIT] [flags of builds.mjs]
 *
 * Without a commit it takes the last release.
 */
import { join } from "node:path";
import { ROOT } from "../scripts/ensure.mjs";
import { ARGUMENTS } from "./lib/smoke.mjs";

const { distOf, LAST_RELEASE } = await import("../test/cluster/released.testkit.ts");
const commit = (ARGUMENTS[0]?.startsWith("-") ? undefined : ARGUMENTS.shift()) ?? LAST_RELEASE;
ARGUMENTS.push(distOf(commit, ROOT), join(ROOT, "dist"));
await import("./builds.mjs");
