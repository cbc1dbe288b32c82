/** `npm run machine`: tries systemd, power cuts and Docker in an emulated machine (test/README.md). */
import { ensure, ROOT } from "./ensure.mjs";

ensure();
process.chdir(ROOT);
await import("../test/release/machine/trial.ts");
