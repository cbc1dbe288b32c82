/** A client of a cluster's backup routes, which fails over to another node of the same cluster. */
import { Agent } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { inParallel } from "../../../server/backup/attempts.ts";
import type {
  BackupEndpoint,
  ReportEndpoint,
  RestoreEndpoint,
  TargetHistory,
} from "../../../server/backup/endpoint.ts";
import { BackupError, Interruption, RestoreStopped } from "../../../server/backup/errors.ts";
import { whyUnreachable } from "../../shared/remote/endpoint-probe.ts";
import { checkLogin, fetchStatus, reachNode, urlOfHost, countKeys } from "../../shared/remote/http-client.ts";
import { requestJson } from "../../shared/remote/http-request.ts";
import { remote } from "../../shared/remote/login.ts";
import type { Attempter } from "./refusals.ts";

const TIMEOUT_MS = 45_000;
const COUNTS_AT_ONCE = 32;

export interface Cluster extends BackupEndpoint, ReportEndpoint, RestoreEndpoint {
  id(): Promise<string>;
  history(keyspace: string): Promise<TargetHistory>;
}

export async function withCluster<T>(
  urls: readonly string[],
  use: (cluster: Cluster) => Promise<T>,
  withLogin: Attempter = (attempt) => attempt(),
): Promise<T> {
  const { url: first, status } = await withLogin(() => reachNode(urls));
  const known = [
    ...new Set([first, ...urls, ...status.nodes.flatMap(({ http }) => (http === "" ? [] : urlOfHost(http)))]),
  ];
  const agent = new (remote().encrypted ? SecureAgent : Agent)({ keepAlive: true });
  let current = first;
  let id = status.cluster;

  /** Behind forwarded ports, a node's advertised address may lead to another cluster. */
  const isFit = (url: string): Promise<boolean> =>
    fetchStatus(url).then(
      ({ cluster, ready }) => ready && cluster === id,
      () => false,
    );

  async function interruption(url: string, reason: string): Promise<Interruption> {
    for (const other of new Set([url, ...known])) {
      if (!(await isFit(other))) continue;
      if (current === url) current = other;
      break;
    }
    return new Interruption(reason);
  }

  async function post<Answer>(path: string, body: unknown): Promise<Answer> {
    const url = current;
    const answer = await withLogin(() =>
      requestJson("POST", `${url}/v1/${path}`, TIMEOUT_MS, body, remote(), agent).then(
        checkLogin,
        async (error: unknown) => {
          throw await interruption(url, `${url}: ${whyUnreachable(error)}`);
        },
      ),
    );
    if (answer.ok) return answer.body as Answer;
    const {
      code,
      message = `HTTP status ${answer.status}`,
      hint = "See the node's log.",
    } = (answer.body as { error?: { code?: string; message?: string; hint?: string } } | null)?.error ?? {};
    if (code === "fenced") throw new RestoreStopped();
    const mayPass = answer.status > 500 || answer.status === 408;
    throw mayPass ? await interruption(url, message) : new BackupError(message, hint);
  }

  try {
    return await use({
      async id() {
        id ??= await fetchStatus(first).then(
          ({ cluster }) => cluster,
          () => null,
        );
        if (id === null) throw new Interruption(`${first} has not joined a cluster yet`);
        return id;
      },
      async countKeys(keyspaces) {
        const counts = await inParallel(keyspaces, COUNTS_AT_ONCE, (name) => countKeys(current, name));
        return counts.includes(undefined) ? undefined : counts.reduce((sum: number, keys) => sum + keys!, 0);
      },
      changes: (feed, cursor) => post("backup/changes", { feed, cursor }),
      finished: (backup) => post("backup/finished", backup),
      reached: ({ resolution = 0, ...moment }) => post(`backup/reached?resolution=${resolution}`, moment),
      failed: (backup) => post("backup/failed", backup),
      cut: (request) => post("backup/cut?heedsDamage=true", request),
      chunk: (cut, part, index) => post("backup/chunk", { cut, part, index }),
      copy: (request) => post("backup/copy", request),
      release: (cut) => post("backup/release", { cut }),
      inspect: (keyspace, prefix, regions) =>
        post("restore/inspect?readsPackedHashes=true", { keyspace, prefix, ...(regions && { regions }) }),
      disks: (keyspace, prefix) => post("restore/disks", { keyspace, prefix }),
      history: (keyspace) => post("restore/history", { keyspace }),
      unfinished: () => post("restore/unfinished", {}),
      create: (spec) => post("restore/create", spec),
      close: (keys) => post("restore/close", keys),
      open: (keys) => post("restore/open", keys),
      converge: (keyspace) => post("restore/converge", { keyspace }),
      find: (selection) => post("restore/find", selection),
      recall: (recall) => post("restore/recall", recall),
      clear: (selection) => post("restore/clear", selection),
      alarms: (alarms) => post("restore/alarms", alarms),
      settle: (destination) => post("restore/settle", destination),
      keys: (to, chunk) =>
        post(`restore/keys?${new URLSearchParams({ ...to, floor: String(to.floor) }).toString()}`, chunk),
      code: (chunk) => post("restore/code", chunk),
      finish: (finish) => post("restore/finish", finish),
    });
  } finally {
    agent.destroy();
  }
}
