/** Runs the server's code for backups and restores on simulated nodes. Only HTTP and the files are left out. */
import type { Node } from "../../../node/node.ts";
import { type Supervision, withRetries } from "../../../server/backup/attempts.ts";
import { Backups } from "../../../server/backup/cluster/backups.ts";
import { Holder } from "../../../server/backup/cluster/holder.ts";
import { Restores } from "../../../server/backup/cluster/restores.ts";
import { Interruption, NoRoom } from "../../../server/backup/errors.ts";
import { floorOf } from "../../../server/backup/fencing.ts";
import { countOf } from "../../../server/backup/repository/manifest.ts";
import type { Sink } from "../../../server/backup/repository/repository.ts";
import { type ChunkSource, Restore } from "../../../server/backup/restore.ts";
import { takeBackup } from "../../../server/backup/take.ts";
import { runAs, type Runtime } from "../../../sim/application/globals.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import type { BackUp } from "../../../sim/swarm/operator.ts";
import { type SwarmContext, until } from "../../../sim/swarm/scene.ts";

interface Server {
  readonly runtime: Runtime;
  readonly backups: Backups;
  readonly restores: Restores;
}

type Methods = Record<string, (...args: unknown[]) => Promise<unknown>>;

interface Endpoints extends Omit<Server, "runtime"> {
  /** Its `onRetry` turns to the next node. */
  readonly supervision: Supervision;
  readonly chooseNode: () => void;
}

/** A node has one holder, whoever asks it. */
const servers = new WeakMap<Node, Server>();

export function simulatedEndpoints({
  cluster,
  application,
}: Pick<SwarmContext, "cluster" | "application">): Endpoints {
  const random = cluster.random.fork("backups");
  let asked = 0;
  const supervision: Supervision = {
    signal: new AbortController().signal,
    retryForMs: 60_000,
    onRetry: () => void asked++,
    onProgress: () => undefined,
  };

  function serverOf({ name, node, clock }: SimulatedHost): Server | undefined {
    if (node === null || clock === null) return undefined;
    const onUncaught = (error: unknown): void => application.fail(`The server ${name} threw`, error);
    if (!servers.has(node)) servers.set(node, startServer(node, { clock, random, onUncaught }));
    return servers.get(node);
  }

  /** Calls one node's endpoint, and another one's after each interruption. */
  function remote<Part extends "backups" | "restores">(
    part: Part,
    { prototype }: { prototype: Server[Part] },
  ): Server[Part] {
    const methods = Object.getOwnPropertyNames(prototype).map((method) => [
      method,
      (...args: unknown[]) =>
        callAt(cluster.hosts.map(serverOf)[asked % cluster.hosts.length], (server) =>
          (server[part] as unknown as Methods)[method]!(...args),
        ),
    ]);
    return Object.fromEntries(methods) as Server[Part];
  }

  const chooseNode = (): void => void (asked += random.integer(0, cluster.hosts.length));
  return {
    backups: remote("backups", Backups),
    restores: remote("restores", Restores),
    supervision,
    chooseNode,
  };
}

export function simulatedBackups(scene: SwarmContext): BackUp {
  const { backups, restores, supervision, chooseNode } = simulatedEndpoints(scene);
  return async (keyspace) => {
    const chunks = inMemory();
    chooseNode();
    const { manifest } = await takeBackup(backups, [keyspace], chunks, supervision);
    const restoreAs = async (name: string, replaces = false): Promise<void> => {
      const transfers = manifest.keyspaces.map((saved) => ({
        saved,
        into: { ...saved.spec, name },
        prefix: "",
      }));
      const floor = floorOf({
        counts: [countOf(manifest)],
        tokens: [],
        isSource: true,
        now: Date.now(),
      });
      const plan = { manifest, transfers, floor, code: false, users: false, merges: false, replaces };
      const restore = new Restore(restores, chunks, plan, supervision);
      // The operator waits for a full disk to be healed.
      await withRetries(supervision, () =>
        restore.check().catch((error: unknown) => {
          throw error instanceof NoRoom ? new Interruption(error.message) : error;
        }),
      );
      await restore.run();
    };
    return { keys: manifest.keyspaces[0]!.keys, restore: restoreAs };
  };
}

function startServer(node: Node, runtime: Runtime): Server {
  const { inquiries } = node;
  const serve = inquiries.serve.bind(inquiries);
  // What other nodes ask of the holder sets timers, which have to be those of this process.
  inquiries.serve = <Question>(topic: string, answer: (question: Question) => unknown): void =>
    serve<Question>(topic, (question) => {
      let result: unknown;
      runAs(runtime, () => (result = answer(question)));
      return result;
    });
  return { runtime, backups: new Backups(new Holder(node)), restores: new Restores(node) };
}

/** Runs `call` in the server's process. It is interrupted if that process dies. */
async function callAt(
  server: Server | undefined,
  call: (server: Server) => Promise<unknown>,
): Promise<unknown> {
  if (server === undefined) throw new Interruption("the node is down");
  const { runtime } = server;
  const outcomes: PromiseSettledResult<unknown>[] = [];
  runtime.clock.defer(() =>
    runAs(runtime, () => void Promise.allSettled([call(server)]).then(([each]) => outcomes.push(each))),
  );
  await until(() => outcomes.length > 0 || runtime.clock.killed);
  const [outcome] = outcomes;
  if (outcome?.status === "fulfilled") return outcome.value;
  throw outcome === undefined ? new Interruption("the node has died") : outcome.reason;
}

export function inMemory(): Sink & ChunkSource & { readonly all: ReadonlyMap<string, Uint8Array> } {
  const chunks = new Map<string, Uint8Array>();
  return {
    all: chunks,
    key: null,
    async put(hash, chunk) {
      chunks.set(hash, Uint8Array.from(chunk));
      return chunk.length;
    },
    commit: () => Promise.resolve(),
    verify: () => Promise.resolve(),
    get: async (hash) => chunks.get(hash)!,
    async *getAll(hashes) {
      for (const hash of hashes) yield chunks.get(hash)!;
    },
  };
}
