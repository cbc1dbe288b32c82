/** The nodes' relay, with real callers and servers in virtual time. */
import { expect, test } from "vitest";
import { extent } from "../../../test/extent.ts";
import { type Answer, bytesOfText, textOf } from "../../api/objects/messages.ts";
import { keyOfUser, servedKey, wholeKey } from "../../api/objects/served.ts";
import { type Call, call as command } from "../../api/types/call.ts";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import {
  decodeRelayNotice,
  encodeRelayMessage,
  type RelayRequest,
  TO_SERVER,
} from "../../api/wire/relay-messages.ts";
import { passing } from "../../client/cluster.testkit.ts";
import { ClientStory } from "../../client/simulated.testkit.ts";
import { KvorumError } from "../../core/errors.ts";
import { served, servedContext } from "../../entries/client.ts";
import { ask } from "../../node/network/call-relay/context.ts";
import { NodeCaller, type NodeRequest } from "../../node/network/call-relay/node-caller.ts";
import { type RelayClient, RelaySession } from "../../node/network/call-relay/session.ts";
import type { ClusterOptions } from "../simulated-cluster.ts";
import { NO_CLIENT_FAULTS } from "../typed/client-network.ts";
import { meshLayout, NODES_OF_MESH } from "../world/meshes.ts";

class Tally {
  count = 0;
  add(): number {
    return ++this.count;
  }
  addTo(name: string): void {
    const { db, send } = servedContext();
    this.count++;
    send(db.tallies, name).add();
  }
  repeat(text: string, times: number): string {
    return text.repeat(times);
  }
}

const keyspaces = { tallies: served(Tally) };

const TIMEOUTS = { silence: 1, silenceAlone: 1, reconnect: 1 };

const ONLY_CALLS: NonNullable<RelayClient["login"]> = {
  user: () => "eve",
  refusal: (_keyspace, role) => (role === "call" ? null : "forbidden"),
};

class RelayStory extends ClientStory {
  constructor(options: Partial<ClusterOptions> = {}) {
    super({ defaultShards: 1, ...options });
    this.createKeyspace({ name: "tallies", shards: 1 });
  }

  async serve(faults = NO_CLIENT_FAULTS) {
    const { db, process, transport } = await this.open({ keyspaces }, faults);
    const errors: unknown[] = [];
    const server = await db.tallies.serve({ onError: (error) => void errors.push(error) });
    const kill = (): void => {
      process.kill();
      transport.close();
    };
    const pause = async (milliseconds: number): Promise<void> => {
      process.pause();
      await this.sleep(milliseconds);
      process.resume();
    };
    return { server, errors, kill, pause };
  }

  /** An object that has been called once, its owner, and another server. */
  async begin(faults = NO_CLIENT_FAULTS) {
    const owner = await this.serve(faults);
    const { db } = await this.open({ keyspaces });
    const { call } = db.tallies.get("votes");
    await call.add();
    return { db, call, owner, other: await this.serve() };
  }

  askDirectory<R>(call: Call<R>): Promise<R> {
    return new Promise((resolve, reject) =>
      ask(this.host("n1").node!.relay.context, "tallies", call, (result) =>
        result instanceof KvorumError ? reject(result) : resolve(result),
      ),
    );
  }

  get logEntries(): number {
    const { replicas } = this.leaderOf("tallies:servers").node!.status();
    return replicas.find(({ keyspace }) => keyspace === "tallies")!.commitIndex;
  }

  /** Resolves to the result as text, or to the code of the error. */
  async callAt(
    host: string,
    user: string | null = null,
    request: Partial<NodeRequest> = {},
  ): Promise<string> {
    const caller = new NodeCaller(this.host(host).node!.relay, "tallies", user);
    const outcome = await new Promise<Answer | KvorumError>((done) =>
      caller.send(
        { object: "votes", method: "add", args: bytesOfText("[]"), timeout: 2000, ...request },
        done,
      ),
    );
    caller.close();
    return outcome instanceof KvorumError ? outcome.code : textOf(outcome.body);
  }
}

const play =
  (tell: (story: RelayStory) => Promise<void>, options?: Partial<ClusterOptions>) => (): Promise<void> => {
    const story = new RelayStory(options);
    return passing(story.cluster, tell(story));
  };

test(
  "idle servers write nothing, and the calls of one turn share one log entry",
  play(async (story) => {
    await story.serve();
    const { db } = await story.open({ keyspaces });
    const callAll = () => Promise.all(["a", "b", "c"].map((name) => db.tallies.get(name).call.add()));
    await callAll();
    await story.serve();
    await story.sleep(4000);
    const before = story.logEntries;
    await story.sleep(12_000);
    expect([await callAll(), story.logEntries - before]).toEqual([[2, 2, 2], 1]);
  }),
);

test(
  "the objects of a killed server answer again within a second",
  play(async (story) => {
    const { call, owner } = await story.begin();
    owner.kill();
    expect(await story.timed(call.add())).toBeLessThan(1000);
    expect(await call.add()).toBe(3);
  }),
);

test(
  "a server keeps its objects through pauses that grow, and loses them when it hangs",
  play(
    async (story) => {
      const { call, owner } = await story.begin();
      for (const pause of [2800, 4500]) {
        await Promise.all([owner.pause(pause), call.add()]);
        await story.sleep(300);
      }
      expect([owner.errors, owner.server.objects()]).toEqual([[], ["votes"]]);
      void owner.pause(60_000);
      expect(await story.timed(call.add())).toBeLessThan(11_000);
    },
    { nodes: 1 },
  ),
);

test(
  "a server that is far away keeps its objects",
  play(async (story) => {
    const { call, owner } = await story.begin({ ...NO_CLIENT_FAULTS, slow: 1, longDelay: 500 });
    await story.sleep(8000);
    expect([await call.add(), owner.errors, owner.server.objects()]).toEqual([2, [], ["votes"]]);
  }),
);

test.each(["crashes", "is cut off"])("a server keeps its objects when its node %s", (fault) =>
  play(async (story) => {
    const { call, owner } = await story.begin();
    const id = story.host("n1").node!.relay.locations.nodeOf("tallies", owner.server.name);
    const host = story.cluster.hosts.find(({ node }) => node!.status().id === id)!;
    if (fault === "crashes") host.crash("process");
    else story.isolate(host);
    await Promise.all([call.add(), story.sleep(6000)]);
    expect([await call.add(), owner.errors, owner.server.objects()]).toEqual([3, [], ["votes"]]);
  })(),
);

test(
  "a server that died while the cluster was down loses its lease, even if nobody calls",
  play(
    async (story) => {
      const { call, owner } = await story.begin();
      story.host("n1").crash("process");
      owner.kill();
      story.host("n1").start();
      await story.sleep(9000);
      expect(await story.timed(call.add())).toBeLessThan(1000);
    },
    { nodes: 1 },
  ),
);

test(
  "a call fails definitely once the last server is dead",
  play(
    async (story) => {
      const { db, owner, other } = await story.begin();
      owner.kill();
      other.kill();
      await story.sleep(50);
      await expect(db.tallies.get("votes", { timeout: 1500 }).call.add()).rejects.toMatchObject({
        code: "no-server",
      });
      expect(await story.callAt("n1")).toBe("no-server");
    },
    { nodes: 1 },
  ),
);

test.each(
  extent({
    gate: ["full"] as const,
    soak: ["full", "subset", "proxy"] as readonly (keyof typeof NODES_OF_MESH)[],
  }),
)("every node of a %s mesh can call, with long values and through a failover", (mesh) =>
  play(
    async (story) => {
      const { owner } = await story.begin();
      const long = { method: "repeat", args: bytesOfText(JSON.stringify(["x".repeat(70_000), 2])) };
      for (const { name } of story.cluster.hosts)
        expect((await story.callAt(name, null, long)).length).toBe(140_002);
      owner.kill();
      const counts = await Promise.all(story.cluster.hosts.map(({ name }) => story.callAt(name)));
      expect(counts.map(Number).sort((a, b) => a - b)).toEqual(counts.map((_, at) => at + 2));
    },
    { ...meshLayout(mesh), nodes: NODES_OF_MESH[mesh] },
  )(),
);

test(
  "each user with the role call has idempotency keys of its own, whichever user it names",
  play(
    async (story) => {
      await story.serve();
      const results: string[] = [];
      for (const user of [null, "ada", "eve", "ada", null])
        results.push(await story.callAt("n1", user, { idempotencyKey: keyOfUser(null, "k") }));
      expect(results).toEqual(["1", "2", "3", "2", "1"]);
    },
    { nodes: 1 },
  ),
);

test(
  "a user with the role call can neither serve, answer, follow nor name a visitor",
  play(
    async (story) => {
      await story.begin();
      const lastNotice = (...requests: RelayRequest[]): unknown => {
        let last: unknown;
        const session = new RelaySession(story.host("n1").node!.relay, {
          send: (notice) => void (last = decodeRelayNotice(notice)),
          login: ONLY_CALLS,
        });
        for (const request of requests) session.onRequest(encodeRelayMessage(request));
        return last;
      };
      const hello = { type: "hello", keyspace: "tallies", name: "a", generation: 0, timeouts: null } as const;
      const forbidden = { type: "end", code: "forbidden" };
      expect(lastNotice(hello)).toMatchObject({ address: "eve/a" });
      expect(lastNotice({ ...hello, name: "a_w_s_r", timeouts: TIMEOUTS })).toMatchObject(forbidden);
      expect(
        lastNotice(hello, { type: "packet", node: 1, address: "b", body: bytesOfText("") }),
      ).toMatchObject(forbidden);
      expect(() => lastNotice({ ...hello, name: "ada/a" })).toThrow("malformed");
      const requests = [{}, { kind: "follow" }, { kind: "message" }, { caller: '{"id":"ada"}' }] as const;
      expect(await Promise.all(requests.map((request) => story.callAt("n1", "eve", request)))).toEqual([
        "2",
        "forbidden",
        "forbidden",
        "forbidden",
      ]);
    },
    { nodes: 1 },
  ),
);

test(
  "a user with the role call cannot evict a server of a program's own directory",
  play(
    async (story) => {
      const { relay } = story.host("n1").node!;
      await story.askDirectory(directoryCalls.join({ url: "http://own", name: "own_r", ttl: 60_000 }));
      relay.send(TO_SERVER, { keyspace: "tallies", from: "eve/a", to: "own_r", body: bytesOfText("") });
      await story.sleep(3000);
      expect((await story.askDirectory(directoryCalls.info())).servers).toHaveLength(1);
    },
    { nodes: 1 },
  ),
);

test(
  "calls run once while the nodes are restarted one by one",
  play(async (story) => {
    const { call } = await story.begin();
    let count = 1;
    for (const host of story.cluster.hosts) {
      host.crash("process");
      host.start();
      for (let round = 0; round < 8; round++) {
        expect(await call.add()).toBe(++count);
        await story.sleep(400);
      }
    }
    expect(await story.callAt("n1")).toBe(String(count + 1));
  }),
);

test.each([
  ["0.3.0", "web.v1.abcdefghijkl"],
  ["0.4.0", "web.v1.abcdefghijkl_r"],
  ["0.6.0", "web.v1.v9999999999.abcdefghijkl_s_r"],
])("a server of %s is refused, its lease ends, and its objects go on at a new one", (_release, name) =>
  play(
    async (story) => {
      await story.askDirectory(directoryCalls.join({ url: `kvorum:${name}`, name, ttl: 300_000 }));
      await story.askDirectory(directoryCalls.lookup(["votes"]));
      const notices: unknown[] = [];
      new RelaySession(story.host("n1").node!.relay, {
        send: (notice) => void notices.push(decodeRelayNotice(notice)),
      }).onRequest(
        encodeRelayMessage({ type: "hello", keyspace: "tallies", name, generation: 0, timeouts: TIMEOUTS }),
      );
      expect(notices).toEqual([
        { type: "end", code: "outdated", detail: expect.stringContaining("Upgrade Kvorum") },
      ]);

      const { server } = await story.serve();
      const { db } = await story.open({ keyspaces });
      expect(await story.timed(db.tallies.get("votes").call.add())).toBeLessThan(3000);
      expect((await story.askDirectory(directoryCalls.info())).servers).toMatchObject([
        { name: server.name },
      ]);
    },
    { nodes: 1 },
  )(),
);

test(
  "nodes ignore the expiry by which a server of 0.3.0 erases an object, while that has messages",
  play(
    async (story) => {
      const { call } = await story.begin();
      const { context } = story.host("n1").node!.relay;
      const expiry = command("pexpire", ["1200000"], (reply) => reply);
      const expire = (): Promise<unknown> =>
        new Promise((done) => ask(context, "tallies", expiry, done, wholeKey("tallies", servedKey("votes"))));
      await call.addTo("other");
      expect(await expire()).toBe(0);
      await story.sleep(3000);
      expect(await expire()).toBe(1);
    },
    { nodes: 1 },
  ),
);
