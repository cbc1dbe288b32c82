/** One node under the shipped systemd unit, through a reboot and through power cuts. */
import assert from "node:assert/strict";
import type { Guest } from "./guest.ts";
import { say } from "./host.ts";
import { commandsWith } from "./manual.ts";
import { Workload } from "./workload.ts";

const WRITES_BEFORE_CUT = 3000;
const CONFIGURATION = {
  name: "n1",
  host: "0.0.0.0",
  advertiseHost: "127.0.0.1",
  insecure: true,
  dataDir: "/var/lib/kvorum",
  // With little memory, a few megabytes make LevelDB write tables.
  limits: { memoryBytes: "128MiB" },
};

/** Starts a node whose data is on the same new file system as /mnt. */
async function install(guest: Guest, fileSystem: string): Promise<void> {
  await guest.bootFresh();
  await guest.run(`
    mkfs.${fileSystem} /dev/vda
    echo /dev/vda /mnt ${fileSystem} defaults > /etc/fstab
    echo /mnt/node /var/lib/kvorum none bind >> /etc/fstab
    mount /mnt
    mkdir /mnt/node /var/lib/kvorum /etc/kvorum
    mount /var/lib/kvorum
    echo '${JSON.stringify(CONFIGURATION)}' > /etc/kvorum/kvorum.yaml
    echo synced > /mnt/control
    ${commandsWith("systemctl enable").join("\n")}
    sync`);
  await untilReady(guest);
}

/** The node has to come up unaided, and at its first attempt. */
async function untilReady(guest: Guest): Promise<void> {
  const follow = "journalctl --boot --unit kvorum --follow --lines all 2>&1";
  assert.match(await guest.run(`grep -m1 -E 'n1 is ready|Failed with result' <(${follow})`), /is ready/);
  say("the node is ready");
}

async function untilWritten(guest: Guest, workload: Workload, writes: number): Promise<void> {
  const goal = workload.acknowledged + writes;
  await guest.until(`${writes} writes`, () => workload.acknowledged >= goal);
}

export async function reboot(guest: Guest): Promise<void> {
  const workload = new Workload(guest.ports.resp);
  await install(guest, "ext4");
  await Promise.all([workload.write(), untilWritten(guest, workload, 500).then(() => guest.reboot())]);
  await untilReady(guest);
  assert.match(await guest.run("journalctl --boot=-1 -u kvorum"), /kvorum.service: Deactivated successfully/);
  say(`reboot under writes: ${await workload.check()}`);
}

/** All cuts come under writes. Every other one, from the first on, comes as soon as a backup has succeeded. */
export async function powerCuts(guest: Guest, fileSystem: string, cuts: number): Promise<void> {
  const workload = new Workload(guest.ports.resp);

  async function cutAfter(script: string): Promise<void> {
    await untilWritten(guest, workload, WRITES_BEFORE_CUT);
    // Overwrites in place, because file systems flush a truncated file when it is closed.
    await guest.run(`${script}\necho cached 1<> /mnt/control`);
    assert.ok(workload.isWriting, "the node has closed the connection before the cut");
    await guest.cutPower();
  }

  await install(guest, fileSystem);
  for (let cut = 1; cut <= cuts; cut++) {
    await Promise.all([workload.write(), cutAfter(cut % 2 === 1 ? "kvorum backup /mnt/backups" : "")]);
    say(`power cut ${cut} of ${cuts}`);
    await guest.boot();
    await untilReady(guest);
    assert.equal(await guest.run("cat /mnt/control"), "synced", "the cut has spared an unsynced write");
    say(`an unsynced write is lost, and ${await workload.check()}`);
  }
  say(`backup ${await guest.run("kvorum backup verify /mnt/backups")}`);
}
