/** Runs `npm run example`. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const SCRIPT = fileURLToPath(new URL("../../../scripts/example.mjs", import.meta.url));

/** Without `url` the example starts a cluster of its own, whose data is in `directory`. */
export function startExample(args: readonly string[], directory: string, url = "") {
  const { PORT: _port, ...env } = process.env;
  const child = spawn(process.execPath, [SCRIPT, ...args], {
    env: { ...env, KVORUM_URL: url, KVORUM_EXAMPLE_DIR: directory },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const run = { child, output: "", code: undefined as number | null | undefined };
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text: Buffer) => void (run.output += text.toString()));
  child.once("close", (code) => void (run.code = code));
  return run;
}
