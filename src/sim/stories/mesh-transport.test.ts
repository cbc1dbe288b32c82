/** What a subset mesh promises to the node above it, between two nodes that have no connection. */
import { expect, test } from "vitest";
import { MeshTrial } from "../../../experiments/mesh-trial.ts";
import { extent, seeds } from "../../../test/extent.ts";
import { Pieces } from "../../core/encoding/pieces.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";
import { encodeAdminFrame } from "../../node/network/peers/frames.ts";
import { link } from "../world/network-faults.ts";

const NODES = 30;

function farApart(seed = 1) {
  const trial = new MeshTrial({ nodes: NODES, mesh: "subset", seed, swim: false });
  const from = nodeId(NODES);
  const ways = trial.catalog.nodes.slice(0, -1).map(({ id }) => trial.trace(from, id));
  const way = ways.find(({ length }) => length > 1)!;
  const to = way.at(-1)!;
  trial.pass(100);
  let sent = 0;
  return {
    trial,
    from,
    to,
    ways,
    relay: way[0]!,
    sender: trial.processes.get(from)!.transport,
    stream: (count: number): void => {
      for (let i = 0; i < count; i++) {
        expect(trial.send(from, to, ++sent)).toBe(true);
        trial.pass(1);
      }
    },
    arrived: () => trial.received.map(({ number }) => number),
    breaks: () => trial.downs.filter(({ at, peer }) => at === from && peer === to).length,
  };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test("every node is reached in a logarithmic number of hops, without passing a hub", () => {
  const { trial, ways, sender } = farApart();
  expect(sender.linkCount).toBeLessThan(NODES - 5);
  expect(Math.max(...ways.map(({ length }) => length))).toBeLessThanOrEqual(Math.log2(NODES));
  const relays: NodeId[] = ways.flatMap((way) => way.slice(0, -1));
  expect(relays.filter((node) => trial.catalog.systemVoters.includes(node))).toEqual([]);
});

test("a frame in pieces is relayed as one", () => {
  const { trial, to, sender, arrived } = farApart();
  const frame = encodeAdminFrame("admin", 0, 7, null);
  expect(sender.send(to, new Pieces([frame.slice(0, 1), frame.slice(1)]))).toBe(true);
  sender.flush();
  trial.pass(100);
  expect(arrived()).toEqual([7]);
});

test("a relay that loses its power is bypassed before anybody has noticed, and nothing is lost", () => {
  const { trial, relay, stream, arrived, breaks } = farApart();
  stream(10);
  trial.kill(relay, true);
  stream(10);
  trial.pass(600);
  expect([arrived(), breaks()]).toEqual([upTo(20), 0]);
});

test.each(seeds(extent({ gate: 1, soak: 10 })))(
  "frames arrive once and in order, whatever happens to the relays: seed %i",
  (seed) => {
    const { trial, stream, arrived } = farApart(seed);
    trial.network.setFaults({ dropProbability: 0.02, duplicateProbability: 0.2, reorderProbability: 0.05 });
    stream(60);
    trial.until(() => arrived().length >= 60, 100);
    expect(arrived()).toEqual(upTo(60));
  },
);

test("frames delivered before a node restarted are not redelivered, and the sender is told", () => {
  const { trial, to, stream, arrived, breaks } = farApart();
  const restart = (): void => {
    trial.kill(to);
    trial.start(to);
    trial.pass(1000);
  };
  // Each time before it has acknowledged, and too quickly for hubs to tell. The second message is the first of its
  // circuit.
  for (const count of [1, 2]) {
    stream(1);
    trial.until(() => arrived().length === count, 1);
    restart();
    expect([arrived(), breaks()]).toEqual([upTo(count), count]);
  }
});

test("sending to a dead node fails definitely, until it is back", () => {
  const { trial, from, to, stream, arrived } = farApart();
  trial.kill(to);
  trial.pass(20);
  expect(trial.send(from, to, 9)).toBe(false);
  trial.start(to);
  trial.pass(100);
  stream(1);
  trial.pass(20);
  expect(arrived()).toEqual([1]);
});

test("without hubs frames still arrive, and a node that is cut off is given up and found again", () => {
  const { trial, to, sender, stream, arrived } = farApart();
  for (const hub of trial.catalog.systemVoters) trial.kill(hub);
  stream(1);
  trial.pass(100);
  trial.network.block(trial.catalog.nodes.map(({ name }) => link(name, String(to))));
  stream(1);
  trial.pass(4000);
  expect(sender.isUp(to)).toBe(false);
  trial.network.heal();
  trial.until(() => sender.isUp(to), 100);
  stream(1);
  trial.pass(1000);
  expect(arrived()).toEqual([1, 3]);
});

test("a connection comes and goes with one side's catalog, and the stream does not notice", () => {
  const { trial, from, to, sender, stream, arrived, breaks } = farApart();
  const { catalog } = trial;
  stream(5);
  sender.follow({ ...catalog, groups: [...catalog.groups, { ...catalog.groups[0]!, replicas: [from, to] }] });
  stream(1200);
  expect(sender.whereIs(to)).not.toBeNull();
  sender.follow(catalog);
  stream(1200);
  trial.pass(1000);
  expect([sender.whereIs(to), trial.processes.get(to)!.transport.whereIs(from)]).toEqual([null, null]);
  expect([arrived(), breaks()]).toEqual([upTo(2405), 0]);
});
