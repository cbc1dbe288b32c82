/** Stories of the sequence in a simulated cluster. The rules are those of SPEC.md. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../../test/extent.ts";
import { SYSTEM_GROUP } from "../../../../core/ids.ts";
import { Failure } from "../../../../core/reply.ts";
import { PEER_VERSION } from "../../../../core/world.ts";
import type { ClusterOptions } from "../../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../../sim/simulated-host.ts";
import { Story } from "../../../../sim/stories.testkit.ts";
import { partitions } from "../../../../sim/world/network-faults.ts";
import { bytes } from "../channels.testkit.ts";

const MIB = 1 << 20;
const TOLD = -1;

/** A subscriber of all channels at every node. Messages are numbers, padded to a size. */
class Room extends Story {
  readonly heard = new Map<string, number[]>();
  readonly outcomes = new Map<number, string>();
  largestFrame = 0;
  #count = 0;

  constructor(options: Partial<ClusterOptions> = {}) {
    super({ defaultShards: 1, ...options });
    for (const host of this.cluster.hosts) this.listen(host);
    this.pass(500);
  }

  get leader(): SimulatedHost {
    const leads = ({ node }: SimulatedHost): boolean =>
      node?.status().replicas.some(({ group, role }) => group === SYSTEM_GROUP && role === "leader") === true;
    return this.cluster.hosts.find(leads)!;
  }

  get followers(): SimulatedHost[] {
    return this.othersThan(this.leader);
  }

  listen(host: SimulatedHost): void {
    const { channels } = host.node!;
    const heard: number[] = [];
    this.heard.delete(host.name);
    channels.join(bytes("*"), (failure) => {
      if (failure !== null) throw new Error(failure.message);
      this.heard.set(host.name, heard);
      channels.subscribePattern(bytes("*"), {
        onMessage: (_channel, message) => heard.push(Buffer.from(message.subarray(0, 4)).readUInt32BE()),
        onInterrupted: () => heard.push(TOLD),
      });
    });
    this.until("the subscription", () => this.heard.has(host.name));
  }

  at({ name }: SimulatedHost): number[] {
    return this.heard.get(name)!;
  }

  send(host: SimulatedHost, size = 4, channel = "news"): number {
    const number = ++this.#count;
    const message = Buffer.alloc(size);
    message.writeUInt32BE(number);
    host.node!.channels.publish(bytes(channel), message, (outcome) =>
      this.outcomes.set(number, outcome instanceof Failure ? outcome.code! : "ok"),
    );
    return number;
  }

  /** The first message of a shard that `host` leads, for which a script's caller waits at another node. */
  sendFromShard(host: SimulatedHost, caller: SimulatedHost, size: number): number {
    const number = ++this.#count;
    const message = Buffer.alloc(size);
    message.writeUInt32BE(number);
    const shard = { group: 1, number: 1, previous: 0 };
    host.node!.channels.sequence!.submit([[bytes("news"), message]], shard, () => undefined);
    caller.node!.channels.sequence!.afterMark(shard.group, shard.number, (failure) =>
      this.outcomes.set(number, failure?.code ?? "ok"),
    );
    return number;
  }

  publish(host: SimulatedHost, size = 4, channel = "news", within = 30_000): string {
    const number = this.send(host, size, channel);
    this.until(`the answer to message ${number}`, () => this.outcomes.has(number), within);
    return this.outcomes.get(number)!;
  }

  /** Every link, or those to one host, carries so many bytes a millisecond, one frame after the other. */
  narrowLinks(rate: number, only?: SimulatedHost): void {
    const { network, scheduler } = this.cluster;
    const freeAt = new Map<string, number>();
    network.courier = (from, to, frame, arrive) => {
      const link = `${from}>${to}`;
      const takes = only === undefined || to === only.name ? frame.length / rate : 0;
      const at = Math.max(freeAt.get(link) ?? 0, scheduler.now()) + takes;
      freeAt.set(link, at);
      this.largestFrame = Math.max(this.largestFrame, frame.length);
      scheduler.after(at + 1 - scheduler.now(), () => void arrive());
    };
  }

  get terms(): number[] {
    return this.cluster.hosts.map(({ node }) => node!.channels.describe().epoch);
  }

  get all(): number[] {
    return Array.from({ length: this.#count }, (_, at) => at + 1);
  }

  /** After a while: the publishes that have not succeeded, and the hosts that have not heard all in order. */
  shortfalls(hosts: readonly SimulatedHost[] = this.cluster.hosts): string[] {
    this.pass(5000);
    const failed = this.all.filter((number) => this.outcomes.get(number) !== "ok");
    const deaf = hosts.filter((host) => this.at(host).join() !== this.all.join());
    return [
      ...failed.map((number) => `message ${number}: ${this.outcomes.get(number)}`),
      ...deaf.map((host) => `${host.name} heard ${this.at(host).join()}`),
    ];
  }
}

test("no node takes part until somebody publishes or subscribes", () => {
  const story = new Story({ defaultShards: 1 });
  story.pass(3000);
  for (const { node } of story.cluster.hosts) expect(node!.channels.describe().epoch).toBe(0);
});

test.each([1, 2, 3, 5])(
  "%i nodes: awaited messages keep their order across nodes, channels and a slow link",
  (nodes) => {
    const room = new Room({ nodes });
    const { hosts } = room.cluster;
    room.cluster.network.setDelay(hosts[0]!.name, hosts.at(-1)!.name, { min: 80, max: 80 });
    const names = ["news", "fifo:a", "causal:a", "total:a", "rumor:a"];
    for (let i = 0; i < 20; i++) room.publish(hosts[i % nodes]!, 4, names[i % names.length]);
    expect(room.shortfalls()).toEqual([]);
  },
);

test("a publisher at any of three nodes waits for one round trip", () => {
  const room = new Room({ network: { delayMin: 10, delayMax: 10 } });
  for (const host of room.cluster.hosts) room.publish(host);
  for (const host of room.cluster.hosts) expect(room.publish(host, 4, "news", 25)).toBe("ok");
});

test("a stalled node delays nobody, and loses nothing", () => {
  const room = new Room();
  const [stalled, other] = room.followers;
  for (const host of [room.leader, other!]) room.publish(host);
  stalled!.clock!.pause();
  for (let i = 0; i < 40; i++, room.pass(100)) room.publish(i % 2 === 0 ? room.leader : other!, 4, "news", 5);
  stalled!.clock!.resume();
  expect(room.shortfalls()).toEqual([]);
});

test.each(["crash", "pause"] as const)(
  "a %s of the sequencer fails no publisher, and interrupts nobody",
  (fault) => {
    const room = new Room();
    const { leader, followers } = room;
    const [ahead, behind] = followers;
    room.cluster.network.block(partitions.oneWay([leader.name], [behind!.name]));
    for (let i = 0; i < 12; i++) room.publish(ahead!, 100_000);
    room.send(behind!);
    room.pass(5);
    if (fault === "crash") leader.crash();
    else leader.clock!.pause();
    expect(room.publish(behind!, 4, "news", 1500)).toBe("ok");
    room.pass(3000);
    room.cluster.network.heal();
    if (fault === "pause") leader.clock!.resume();
    expect(room.shortfalls(fault === "pause" ? room.cluster.hosts : followers)).toEqual([]);
  },
);

test("a stalled sequencer is replaced as soon, when the system group has long been idle", () => {
  const room = new Room();
  const { leader, followers } = room;
  for (const host of followers) room.publish(host);
  room.pass(20_000);
  leader.clock!.pause();
  expect(room.publish(followers[0]!, 4, "news", 1400)).toBe("ok");
});

test("a burst outlasts a pause of its publisher's node", () => {
  const room = new Room();
  const [host] = room.followers;
  for (let i = 0; i < 2000; i++) room.send(host!, 20_000);
  room.until("the beginning", () => room.outcomes.size > 100);
  host!.clock!.pause();
  room.pass(3000);
  host!.clock!.resume();
  expect(room.shortfalls()).toEqual([]);
});

test("a burst waits for subscribers behind a slow link", () => {
  const room = new Room();
  const { leader, followers } = room;
  room.cluster.network.setDelay(leader.name, followers[0]!.name, { min: 150, max: 150 });
  for (let i = 0; i < 60; i++) room.send(leader, MIB);
  room.until("the burst", () => room.outcomes.size === 60);
  expect(room.at(followers[0]!).length).toBeGreaterThan(45);
  expect(room.shortfalls()).toEqual([]);
});

test("a burst that waits for a slow link delays no small publisher at another node", () => {
  const room = new Room();
  const { leader, followers } = room;
  const [slow, other] = followers;
  room.publish(other!);
  room.cluster.network.setDelay(leader.name, slow!.name, { min: 250, max: 250 });
  for (let i = 0; i < 30; i++) room.send(leader, MIB);
  for (let i = 0; i < 10; i++, room.pass(100)) expect(room.publish(other!, 4, "news", 10)).toBe("ok");
  expect(room.outcomes.size).toBeLessThan(30);
});

test("a burst that waits for a slow link delays no small script whose shard is led by its node", () => {
  const room = new Room();
  const { leader, followers } = room;
  const [slow, other] = followers;
  room.cluster.network.setDelay(leader.name, slow!.name, { min: 250, max: 250 });
  for (let i = 0; i < 30; i++) room.send(leader, MIB);
  room.pass(500);
  const number = room.sendFromShard(leader, other!, 4);
  room.until("the script", () => room.outcomes.get(number) === "ok", 10);
  expect(room.outcomes.size).toBeLessThan(30);
});

test.each([
  ["the sequencer", 3000],
  ["another node", 3000],
  ["the sequencer", 1000],
  ["another node", 1000],
])("a large message at %s, on links of %i kB/s, costs no election and lets others pass", (where, rate) => {
  const room = new Room();
  const { leader, followers, terms } = room;
  room.narrowLinks(rate);
  const large = room.send(where === "the sequencer" ? leader : followers[0]!, 16 * MIB);
  room.pass(1000);
  expect(room.publish(followers[1]!)).toBe("ok");
  room.until("the large message", () => room.outcomes.has(large), (20 * MIB) / rate);
  room.pass(10_000);
  expect([room.outcomes.get(large), room.terms]).toEqual(["ok", terms]);
  for (const host of room.cluster.hosts) expect(room.at(host)).toEqual([2, 1]);
  expect(room.largestFrame).toBeLessThan(MIB / 4);
});

test("a node's first message counts the subscribers behind a link that is full", () => {
  const room = new Room();
  const { leader, followers } = room;
  room.narrowLinks(300, followers[0]);
  const counts: unknown[] = [];
  for (const [at, { node }] of [followers[1]!, leader].entries()) {
    node!.channels.publish(bytes("news"), Buffer.alloc(2 * MIB), (count) => counts.push(count));
    room.until("the answer", () => counts.length > at);
  }
  expect(counts).toEqual([3, 3]);
});

test("the caller of a script waits for as long as its large message progresses", () => {
  const room = new Room();
  const { followers, terms } = room;
  room.narrowLinks(1000);
  const number = room.sendFromShard(followers[0]!, followers[1]!, 64 * MIB);
  room.until("the script", () => room.outcomes.has(number), 90_000);
  expect([room.shortfalls(), room.terms]).toEqual([[], terms]);
});

test("a large message outlasts its sequencer", () => {
  const room = new Room();
  const { leader, followers } = room;
  room.narrowLinks(3000);
  room.send(followers[0]!, 8 * MIB);
  room.pass(1500);
  leader.crash();
  expect(room.shortfalls(followers)).toEqual([]);
});

test("nobody hears or misses a large message whose node dies midway", () => {
  const room = new Room();
  const [host] = room.followers;
  room.narrowLinks(3000);
  room.send(host!, 8 * MIB);
  room.pass(1500);
  host!.crash("process");
  host!.start();
  room.ready();
  room.listen(host!);
  room.publish(host!, MIB);
  room.pass(1000);
  for (const each of room.cluster.hosts) expect(room.at(each)).toEqual([2]);
});

test.each([
  ["after it, if it goes on", false, [2]],
  ["and is told, if it pauses", true, [TOLD, 2]],
])("a node that starts amid a large message takes a subscriber %s", (_, pauses, heard) => {
  const room = new Room();
  const [host, restarted] = room.followers;
  room.narrowLinks(3000);
  room.send(host!, 16 * MIB);
  room.pass(1000);
  restarted!.crash("process");
  if (pauses) host!.clock!.pause();
  restarted!.start();
  room.until("the start", () => restarted!.node?.channels.sequence?.hasJoined === true);
  room.listen(restarted!);
  host!.clock!.resume();
  room.publish(host!);
  room.pass(3000);
  expect(room.at(restarted!)).toEqual(heard);
  const counts = room.cluster.hosts.map(({ node }) => node!.channels.sequence!.status().messages);
  expect(counts).toEqual([2, 2, 2]);
});

test("a publisher behind a slow link waits beyond the timeout", () => {
  const room = new Room();
  const { followers } = room;
  // The frames are held as if behind a large one, but heartbeats pass.
  const sequence = followers[0]!.node!.channels.sequence!;
  const pages: (() => void)[] = [];
  const onMessage = sequence.onMessage.bind(sequence);
  sequence.onMessage = (from, message) => void pages.push(() => onMessage(from, message));
  room.send(followers[0]!);
  room.pass(8000);
  sequence.onMessage = onMessage;
  for (const page of pages) page();
  expect(room.shortfalls()).toEqual([]);
});

test("a node that is left behind tells its subscribers, also if no message follows", () => {
  const room = new Room();
  const { leader, followers } = room;
  const [stalled] = followers;
  room.publish(leader);
  room.pass(10);
  room.isolate(stalled!);
  const before = room.cluster.scheduler.now();
  for (let i = 0; i < 45; i++) room.publish(leader, MIB);
  expect(room.cluster.scheduler.now() - before).toBeLessThan(1500);
  room.pass(2500);
  room.cluster.network.heal();
  room.pass(2000);
  expect(room.at(stalled!)).toEqual([1, TOLD]);
  room.publish(stalled!);
  expect(room.at(stalled!)).toEqual([1, TOLD, 47]);
  expect(room.shortfalls(room.othersThan(stalled!))).toEqual([]);
});

test("if both nodes that had a message restart, the third tells its subscribers", () => {
  const room = new Room();
  const [survivor] = room.followers;
  const others = room.othersThan(survivor!);
  room.isolate(survivor!);
  room.publish(others[0]!);
  room.pass(2500);
  for (const host of others) host.crash("process");
  for (const host of others) host.start();
  room.pass(10);
  room.cluster.network.heal();
  room.ready();
  room.pass(2000);
  expect(room.at(survivor!)).toEqual([TOLD]);
});

test("a node that comes back under a new identity tells its subscribers before they hear more", () => {
  const room = new Room({ nodes: 4 });
  const { leader, followers } = room;
  const [damaged] = followers;
  room.publish(leader);
  damaged!.store.damage();
  for (let i = 0; i < 200; i++, room.pass(10)) room.send(leader);
  const heard = room.at(damaged!);
  const untold = heard.slice(0, heard.indexOf(TOLD));
  expect(heard).toContain(TOLD);
  expect(untold).toEqual(room.all.slice(0, untold.length));
});

test("a rolling restart interrupts no subscriber of the other nodes", () => {
  const room = new Room();
  for (let round = 0; round < 3; round++) {
    const { leader, followers } = room;
    const stop = { isDone: false };
    leader.stop(() => (stop.isDone = true));
    for (let i = 0; i < 10 || !stop.isDone; i++, room.pass(5))
      expect(room.publish(followers[i % 2]!)).toBe("ok");
    leader.start();
    room.ready();
    room.pass(500);
    for (const host of followers) expect(room.at(host)).not.toContain(TOLD);
    room.listen(leader);
  }
});

test("a minority delivers nothing, fails its publishers, and tells its subscribers", () => {
  const room = new Room({ nodes: 5 });
  const minority = [room.leader, room.followers[0]!];
  const majority = room.othersThan(...minority);
  const names = (hosts: readonly SimulatedHost[]): string[] => hosts.map(({ name }) => name);
  room.cluster.network.block(partitions.halves(names(minority), names(majority)));
  expect([room.publish(minority[1]!), room.publish(majority[0]!)]).toEqual(["timeout", "ok"]);
  room.pass(7000);
  expect(room.publish(minority[1]!, 4, "news", 1)).toBe("unreachable");
  for (const host of minority) expect(room.at(host)).toEqual([TOLD]);
  for (const host of majority) expect(room.at(host)).toEqual([2]);
});

test.each([12, PEER_VERSION])(
  "version %i: a node that has dismissed its subscribers takes none until it is back, and refuses slowly",
  (peerVersion) => {
    const room = new Room({ peerVersion });
    const [host] = room.followers;
    room.isolate(host!);
    room.until("the dismissal", () => room.at(host!).includes(TOLD));
    const answers: unknown[] = [];
    const join = (): void =>
      host!.node!.channels.join(bytes("*"), (failure) => {
        if (answers.push(failure?.code ?? "ok") < 100 && failure !== null) join();
      });
    join();
    room.pass(20_500);
    expect(answers).toEqual(Array.from({ length: 20 }, () => "unreachable"));
    room.cluster.network.heal();
    room.until("the subscription", () => answers.includes("ok"));
  },
);

test("a removed node takes no subscriber once it has dismissed its own", () => {
  const room = new Room({ nodes: 4 });
  const host = room.followers.at(-1)!;
  room.admin(room.leader.name, { type: "node-remove", node: host.name });
  room.until("the dismissal", () => room.at(host).includes(TOLD));
  expect(() => room.listen(host)).toThrow("cut off");
});

test("a message may be as large as a value", () => {
  const room = new Room();
  const [host] = room.followers;
  expect([room.publish(host!, 16 * MIB), room.publish(host!, 16 * MIB + 1)]).toEqual(["ok", "too-large"]);
  room.pass(100);
  for (const each of room.cluster.hosts) expect(room.at(each)).toEqual([1]);
});

test("at the end of an upgrade subscribers are told once, and then follow the sequence", () => {
  const room = new Room({ peerVersion: 12 });
  const { hosts } = room.cluster;
  for (const host of hosts) {
    host.crash("process");
    host.peerVersion = PEER_VERSION;
    host.start();
    room.ready();
    room.listen(host);
  }
  room.pass(10_000);
  expect(room.at(hosts[0]!).at(-1)).toBe(TOLD);
  for (const host of hosts) room.listen(host);
  room.publish(hosts[0]!, 2 * MIB);
  expect(room.shortfalls()).toEqual([]);
});

test.each(seeds(extent({ gate: 2, soak: 100 })))(
  "lost, repeated and overtaken frames cost no message, seed %i",
  (seed) => {
    const room = new Room({ seed, nodes: seed % 2 === 0 ? 3 : 5 });
    const { hosts, network, random } = room.cluster;
    network.setFaults({
      dropProbability: 0.05,
      duplicateProbability: 0.05,
      reorderProbability: 0.1,
      delayMax: 10,
    });
    const senders = new Map<number, string>();
    for (let i = 0; i < 300; i++, room.pass(10 * random.next())) {
      const host = hosts[Math.floor(random.next() * hosts.length)]!;
      senders.set(room.send(host, i % 30 === 0 ? 300_000 : 4), host.name);
      if (i === 100) room.leader.clock!.pause();
      if (i === 250) for (const { clock } of hosts) clock!.resume();
    }
    room.pass(5000);
    const heard = room.at(hosts[0]!);
    for (const host of hosts) {
      const isOwn = (number: number): boolean => senders.get(number) === host.name;
      expect(room.at(host)).toEqual(heard);
      expect(heard.filter(isOwn)).toEqual(room.all.filter(isOwn));
    }
    expect(heard).not.toContain(TOLD);
  },
);
