/** Every command is accounted for. The other tests of this folder run the rows. */
import type { Command } from "commander";
import { expect, test } from "vitest";
import { createProgram } from "../../../src/cli/program.ts";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { CLUSTER_ROWS } from "./cluster-rows.testkit.ts";
import { DATA_ROWS } from "./data-rows.testkit.ts";
import { FILE_ROWS } from "./file-rows.testkit.ts";
import { KEYSPACE_AND_COPY_ROWS } from "./keyspace-rows.testkit.ts";
import { USER_ROWS } from "./user-rows.testkit.ts";

const CHANGE_NOTHING = `
  backup list, backup verify, certs check, check, dev status, directory keys, directory lookup, directory ls,
  directory show, explain, get, keyspace describe, keyspace list, ledger head, ledger ls, ledger prove, ledger verify,
  members, node add, node list, node ok-to-stop, object ls, object rows, object show, object waiting, quarantine list,
  queue ls, queue peek, range list, scan, settings list, status, upgrade status, user list`;
/** They have no result that could be whole. */
const SERVE_UNTIL_STOPPED = "dev, proxy, serve";
/** They make load or faults for an experiment, and no data that anybody keeps. */
const EXPERIMENT = `
  bench, chaos, sim, dev add, dev cut, dev heal, dev kill, dev pause, dev restart, dev resume, dev stop`;

/** Commander has no public way to tell a mere group from a command with subcommands, such as `backup`. */
function runnable(command: Command): string[] {
  return command.commands.flatMap((sub) => {
    const below = runnable(sub).map((name) => `${sub.name()} ${name}`);
    return Reflect.get(sub, "_actionHandler") === null ? below : [sub.name(), ...below];
  });
}

test("each command has a row, or is listed as needing none", async () => {
  const rows = [CLUSTER_ROWS, DATA_ROWS, FILE_ROWS, KEYSPACE_AND_COPY_ROWS, USER_ROWS].flat();
  const listed = [CHANGE_NOTHING, SERVE_UNTIL_STOPPED, EXPERIMENT].join().split(",");
  const known = [...new Set(rows.map(({ command }) => command)), ...listed.map((name) => name.trim())];
  const program = await createProgram(() => true, fakeProcess().context);
  expect(runnable(program).sort()).toEqual(known.sort());
});
