/** Whom a node admits through a relay, on links that the test lays by hand. */
import { expect, test } from "vitest";
import { joined } from "../../../core/encoding/pieces.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { SILENT } from "../../../core/silent-logger.ts";
import { PEER_VERSION, type Transport, type TransportHandlers } from "../../../core/world.ts";
import { Scheduler } from "../../../sim/scheduler.ts";
import { SimulatedClock } from "../../../sim/simulated-clock.ts";
import { MeshTransport } from "./mesh-transport.ts";

const ADDRESS = { host: "anywhere", port: 1 };
const nothing = (): void => undefined;

class Process {
  readonly id: NodeId;
  readonly #neighbours = new Map<NodeId, Process>();
  readonly #scheduler: Scheduler;
  #mesh!: MeshTransport;
  #handlers!: TransportHandlers;

  constructor(scheduler: Scheduler, id: number, { instance = `disk ${id}`, members = [1, 2, 3, 4] } = {}) {
    this.id = nodeId(id);
    this.#scheduler = scheduler;
    const clock = new SimulatedClock(scheduler);
    const links: Transport = {
      identify: nothing,
      forgetIdentity: nothing,
      setPeers: nothing,
      hangUp: nothing,
      flush: nothing,
      call: nothing,
      close: nothing,
      whereIs: () => null,
      isUp: (peer) => this.#neighbours.has(peer),
      versionOf: (peer) => (this.#neighbours.has(peer) ? PEER_VERSION : 0),
      send: (to, frame) => {
        clock.setTimer(1, () => this.#neighbours.get(to)!.#handlers.onFrames(this.id, [joined(frame)]));
        return true;
      },
    };
    MeshTransport.listen(
      {
        clock,
        random: { next: () => 0.5, bytes: (length) => new Uint8Array(length) },
        log: SILENT,
        network: {
          listen: (_address, handlers, done) => {
            this.#handlers = handlers;
            done(null, links);
          },
        },
      },
      ADDRESS,
      { onFrames: nothing, onUp: nothing, onDown: nothing, onCall: nothing },
      (_error, mesh) => (this.#mesh = mesh!),
    );
    const others = members.filter((member) => member !== id);
    this.#mesh.identify(
      { cluster: "c", node: this.id, instance },
      new Map(others.map((peer) => [nodeId(peer), { ...ADDRESS, instance: `disk ${peer}` }])),
    );
  }

  linkTo(other: Process): this {
    this.#neighbours.set(other.id, other);
    other.#neighbours.set(this.id, this);
    this.#handlers.onUp(other.id);
    other.#handlers.onUp(this.id);
    this.#scheduler.run(this.#scheduler.now() + 3000);
    return this;
  }

  reaches({ id }: Process): boolean {
    return this.#mesh.isUp(id);
  }
}

test.each([
  ["admits a member", {}, {}, true],
  ["refuses a node that it knows as removed", { members: [1, 2] }, {}, false],
  ["refuses a node with another data directory", {}, { instance: "new disk" }, false],
])("through a relay, a node %s", (_, own, theirs, isAdmitted) => {
  const scheduler = new Scheduler();
  const one = new Process(scheduler, 1, own);
  const three = new Process(scheduler, 3, theirs).linkTo(new Process(scheduler, 2).linkTo(one));
  expect([one.reaches(three), three.reaches(one)]).toEqual([isAdmitted, isAdmitted]);
});

test.each(["directly", "through another"])(
  "through a relay, a node refuses a second process of a peer that it reaches %s",
  (way) => {
    const scheduler = new Scheduler();
    const one = new Process(scheduler, 1);
    const first = new Process(scheduler, 3).linkTo(
      way === "directly" ? one : new Process(scheduler, 4).linkTo(one),
    );
    const second = new Process(scheduler, 3).linkTo(new Process(scheduler, 2).linkTo(one));
    expect([first.reaches(one), second.reaches(one)]).toEqual([true, false]);
  },
);
