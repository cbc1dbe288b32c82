/** Values in slots in a cluster, in virtual time. */
import { expect, test, vi } from "vitest";
import { SINCE } from "../../../core/versions.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { Story } from "../../../sim/stories.testkit.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);
/** The values get slots only because a flush has many. */
const OPTIONS = { defaultShards: 1, limits: { valueFileBytes: 4096 } };
const valueOf = (key: string): string => key.padEnd(1000, "x");

function write(story: Story): void {
  expect(story.do("n1", `mset ${KEYS.map((key) => `${key} ${valueOf(key)}`).join(" ")}`)).toBe("OK");
  story.pass(3000);
}

const filesOf = (story: Story): string[] =>
  story
    .host("n1")
    .disk.paths()
    .filter((path) => path.startsWith("state/values/"));
const read = (story: Story): unknown[] => KEYS.map((key) => story.do("n1", `get ${key}`));

test("no value gets a slot while an upgrade can go back", () => {
  const old = SINCE.valueSlots - 1;
  const story = new Story({ ...OPTIONS, nodes: 1, peerVersion: old });
  const host = story.host("n1");
  story.admin("n1", { type: "upgrade-hold" });
  for (const version of [PEER_VERSION, old, PEER_VERSION]) {
    host.crash("process");
    host.peerVersion = version;
    host.start();
    story.ready();
    write(story);
    expect(story.do("n1", `set large ${"x".repeat(5000)}`)).toBe("OK");
    story.pass(3000);
    expect(filesOf(story)).toEqual([]);
  }
  story.admin("n1", { type: "upgrade-finish" });
  story.pass(3000);
  write(story);
  expect(filesOf(story)).toHaveLength(1);
  expect(read(story)).toEqual(KEYS.map(valueOf));
});

test("a running node finds a flipped bit in a slot, and is repaired from the others", () => {
  const story = new Story({ ...OPTIONS, peerVersion: PEER_VERSION });
  write(story);
  const { id } = story.statusOf("n1");
  const host = story.host("n1");
  host.disk.flipBit(filesOf(story)[0]!, 5000, 1);
  story.until("the repair", () => host.node?.ready === true && host.node.status().id !== id);
  expect(read(story)).toEqual(KEYS.map(valueOf));
});

test("a node that has lost its log stops reading its value files, and is repaired", () => {
  const story = new Story({ ...OPTIONS, peerVersion: PEER_VERSION });
  write(story);
  const { id } = story.statusOf("n1");
  const host = story.host("n1");
  host.crash("process");
  host.disk.removeFolder("log", (error) => expect(error).toBeNull());
  story.pass(1000);
  const reads = vi.spyOn(host.disk, "open");
  story.isolate(host);
  host.start();
  story.pass(2000);
  reads.mockClear();
  story.pass(6000);
  expect([host.refusal, reads.mock.calls.map(([path]) => path)]).toEqual([null, []]);
  story.cluster.network.heal();
  story.ready();
  expect(story.statusOf("n1").id).not.toBe(id);
  expect(read(story)).toEqual(KEYS.map(valueOf));
});
