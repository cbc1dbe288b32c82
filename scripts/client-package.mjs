/** `npm run client-package`: packs `kvorum-client` into this folder or the given one, and prints the file's name. */
import { spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import { ensure, ROOT } from "./ensure.mjs";
import { npmCommand } from "./programs.mjs";

ensure({ say: (line) => console.error(line) });
const npm = ["pack", join(ROOT, "dist"), "--silent", "--pack-destination", resolve(process.argv[2] ?? ".")];
process.exitCode = spawnSync(...npmCommand(npm), { stdio: "inherit" }).status ?? 1;
