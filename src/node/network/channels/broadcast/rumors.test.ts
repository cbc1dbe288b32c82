/** `rumor:` channels in a simulated cluster. What they share with all guarantees is in channels.test.ts. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../../test/extent.ts";
import { integrity } from "../../../../protocols/broadcast/checkers.testkit.ts";
import type { SimulatedCluster } from "../../../../sim/simulated-cluster.ts";
import { Story } from "../../../../sim/stories.testkit.ts";
import { bytes, Recorder } from "../channels.testkit.ts";
import type { Guarantee } from "../guarantees.ts";

function listening(story: Story, guarantee: Guarantee): Recorder {
  const recorder = new Recorder(story, guarantee);
  const { hosts } = story.cluster;
  for (const { name } of hosts) recorder.listen(name);
  story.until("all to take part", () =>
    hosts.every(({ node }) => node!.channels.describe().members.length === hosts.length),
  );
  return recorder;
}

const cutLink = ({ network }: SimulatedCluster): void => network.block(["n1>n3", "n3>n1"]);

test("a rumor goes around a broken link, where an ordinary message is lost", () => {
  const story = new Story({ defaultShards: 1, peerVersion: 12 });
  const [plain, rumor] = [listening(story, "plain"), listening(story, "rumor")];
  cutLink(story.cluster);
  for (const recorder of [plain, rumor, plain, rumor]) recorder.publish("n1");
  story.pass(200);
  expect([plain.heard("n3"), rumor.heard("n3")]).toEqual([[], ["m1", "m2"]]);
});

test("a message that is too large for a rumor is sent directly, and overtakes none", () => {
  const story = new Story({ defaultShards: 1, peerVersion: 12 });
  const recorder = listening(story, "rumor");
  const large = "x".repeat(500_000);
  recorder.publish("n1");
  story.host("n1").node!.channels.publish(bytes("rumor:news"), bytes(large), () => undefined);
  recorder.publish("n1");
  story.pass(200);
  expect(recorder.heard("n3").map(({ length }) => length)).toEqual([2, large.length, 2]);
});

test.each(seeds(extent({ gate: 1, soak: 10 })))(
  "seed %i: nine nodes hear each message once and in its node's order, while frames are lost and a node crashes",
  (seed) => {
    const story = new Story({ seed, nodes: 9, defaultShards: 1, peerVersion: 12 });
    const [plain, rumor] = [listening(story, "plain"), listening(story, "rumor")];
    const { network } = story.cluster;
    network.setFaults({ dropProbability: 0.05, duplicateProbability: 0.05, reorderProbability: 0.1 });
    const count = 100;
    for (let sent = 0; sent < count; sent++) {
      if (sent === count / 2) story.host("n9").crash();
      for (const recorder of [plain, rumor]) recorder.publish(sent % 2 === 0 ? "n1" : "n2");
      story.pass(10);
    }
    story.pass(1500);
    const alive = story.cluster.hosts.slice(0, -1).map(({ name }) => name);
    expect(integrity(rumor.logs(alive, "all"))).toBeNull();
    for (const host of alive) {
      for (const parity of [0, 1]) {
        const numbers = rumor
          .heard(host)
          .flatMap((it) => (Number(it.slice(1)) % 2 === parity ? Number(it.slice(1)) : []));
        expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
      }
    }
    const missed = (recorder: Recorder): number =>
      alive.reduce((sum, host) => sum + count - recorder.heard(host).length, 0);
    expect(missed(plain)).toBeGreaterThan(10);
    expect(missed(rumor)).toBeLessThan(0.005 * count * alive.length);
  },
);
