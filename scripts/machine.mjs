/** `npm run machine`: tries systemd, power cuts and Docker in an emulated machine (docs/internals/testing.md). */
import { ensure, ROOT } from "./ensure.mjs";
import { loadSource } from "./load-source.mjs";

ensure();
process.chdir(ROOT);
await loadSource("test/release/machine/trial.ts");
