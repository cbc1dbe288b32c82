/** "Docker and Compose" of docs/operating/deploying.md, with the guest as the Docker host. */
import assert from "node:assert/strict";
import { dockerDisk, NODE_ENVIRONMENT } from "./disks.ts";
import type { Guest } from "./guest.ts";
import { say } from "./host.ts";
import { commandsWith } from "./manual.ts";

export async function docker(guest: Guest): Promise<void> {
  const [build, changeFolder, ...start] = commandsWith("docker build");
  const [exportUrl] = commandsWith("KVORUM_URL=kvorums://localhost");

  function type(command: string): Promise<string> {
    say(command);
    return guest.run(`
      cd /mnt/clone; ${changeFolder}
      ${exportUrl} KVORUM_USER=admin KVORUM_PASSWORD_FILE=admin.password
      ${command}`);
  }

  await guest.bootFresh(await dockerDisk());
  say(build!);
  await guest.run(`
    mount /dev/vda /mnt
    cd /mnt/clone
    docker import --change "ENV ${NODE_ENVIRONMENT}" ../base.tar base
    ${build} --build-arg BASE=base --build-context build=../stage`);
  for (const command of start) await type(command);

  // Between them, these commands need both ports of every node.
  assert.match(await type("kvorum status --wait"), /3 of 3 nodes ready/);
  await type("kvorum keyspace create polls --shards 1");
  await type("kvorum user add app --grant write:polls --new-password-file admin.password");
  await type("kvorum set polls:lunch soup --user app");
  await type("kvorum backup /mnt/backups");
  await type("kvorum node ok-to-stop n1");
  assert.match(await type("kvorum get polls:lunch --user app"), /soup/);
}
