/** Runs the named steps, or all, each in a new emulated machine. Runs from the root. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Argument, Command, InvalidArgumentError } from "commander";
import { systemDisk } from "./disks.ts";
import { docker } from "./docker.ts";
import { Guest } from "./guest.ts";
import { missingRequirements, say } from "./host.ts";
import { powerCuts, reboot } from "./systemd.ts";

const STEPS: Record<string, (guest: Guest) => Promise<void>> = {
  reboot,
  ext4: (guest) => powerCuts(guest, "ext4", cuts),
  xfs: (guest) => powerCuts(guest, "xfs", cuts),
  docker,
};
const PRINT_LOGS = `journalctl --lines 2000
  if systemctl is-active docker; then docker compose --project-name kvorum logs; fi`;

function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("It must be a positive whole number.");
  return Number(text);
}

const command = new Command("npm run machine --")
  .addArgument(new Argument("[steps...]", "by default, all").choices(Object.keys(STEPS)))
  .option("--cuts <count>", "power cuts on each file system", positive, 1)
  .option("--port <port>", "the first of two free ports on loopback", positive, 7700)
  .parse();
const { cuts, port } = command.opts<{ cuts: number; port: number }>();
const missing = missingRequirements();
if (missing.length > 0) command.error(["error: the emulated machine needs", ...missing].join("\n  - "));

const system = await systemDisk();
const folder = mkdtempSync(join(tmpdir(), "kvorum-machine-"));
const guest = new Guest(system, folder, port);
say(`The guest's disks and logs are in ${folder}, and stay there unless all steps pass.`);
try {
  for (const name of command.args.length > 0 ? command.args : Object.keys(STEPS)) {
    say(`${name}: starting`);
    await STEPS[name]!(guest);
    await guest.cutPower();
    say(`${name}: passed`);
  }
} catch (error) {
  console.error(error);
  if (guest.isOn) writeFileSync(join(folder, "journal.log"), await guest.run(PRINT_LOGS, 60).catch(String));
  process.exit(1);
}
rmSync(folder, { recursive: true });
