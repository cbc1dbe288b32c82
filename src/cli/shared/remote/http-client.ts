/** The HTTP client of the commands that inspect or administer a cluster. */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { AlterRequest, RepairOrder, Verification } from "../../../api/admin.ts";
import type { Plan } from "../../../api/plan.ts";
import type { NodeStatus } from "../../../api/status.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Address } from "../../../core/world.ts";
import { formatAddress } from "../../../server/options/notation.ts";
import type { AdminInput } from "../../../server/security/administer.ts";
import { CliError, codeOf, EXIT, LOGIN_ADVICE } from "../failure.ts";
import type { Environment } from "../input/environment.ts";
import type { AnswerAt } from "./answers.ts";
import {
  type Finding,
  noNodeAnswers,
  refuseRespPort,
  whatIsThere,
  whyUnreachable,
  NotReady,
} from "./endpoint-probe.ts";
import { atFloor, refuseOldRelease } from "./floor.ts";
import { type HttpAnswer, requestJson, requestWith } from "./http-request.ts";
import { remote } from "./login.ts";
import { findPublishedPorts, reachable } from "./published-ports.ts";
import { openConnection, statusOver } from "./resp-connection.ts";
import { namedCluster, targetsOf } from "./target.ts";

/** Where the nodes of `kvorum dev` answer; tried in turn when nobody names a node. */
const DEFAULT_HOSTS = ["127.0.0.1:7411", "127.0.0.1:7421", "127.0.0.1:7431"];

const STATUS_TIMEOUT_MS = 3_000;
/** A busy node takes its time to verify a password. */
const LOGIN_TIMEOUT_MS = 10_000;
/** Moving replicas and leaders takes a while; the node itself gives up earlier. */
const ADMIN_TIMEOUT_MS = 60_000;
/** Keys are copied, however many there are. The node gives up by itself when that stalls. */
const HANDOVER_TIMEOUT_MS = 3_600_000;
/** Every record of a shard is read. */
const VERIFY_TIMEOUT_MS = 3_600_000;

/** The node that answered, and what it said. */
export interface Reached {
  readonly url: string;
  readonly status: NodeStatus;
}

/** The requests that can be tried without effect. */
export type PlannedRequest = Extract<
  AdminInput,
  { readonly type: "keyspace-create" | "keyspace-alter" | "keyspace-spread" | "node-remove" }
>;

/** The nodes to ask: `--url`, else KVORUM_URL or KVORUM_ADDRESS, else those of `kvorum dev`. */
export function nodeUrls(flag: string | undefined, env: Environment): string[] {
  const named = namedCluster({ url: flag }, env, "url");
  if (named === null) return DEFAULT_HOSTS.map(urlOfHost);
  return targetsOf(named).map((target) => urlOfHost(formatAddress(target)));
}

/** The URL of a node at an address that the cluster reported. */
export const urlOfHost = (host: string): string =>
  `${remote().encrypted ? "https" : "http"}://${reachable(host)}`;

/**
 * The first member that answers, or else a removed node. Throws when none answers, and says why for each. If its
 * status lacks `keyspace`, that does not exist.
 */
export async function reachNode(urls: readonly string[], keyspace?: string): Promise<Reached> {
  const findings: [string, Finding][] = [];
  let removed: Reached | null = null;
  for (const url of urls) {
    try {
      const reached = await knowing({ url, status: await usableStatus(url) }, keyspace);
      await findPublishedPorts(reached.status);
      if (reached.status.removed !== true) return reached;
      removed = reached;
    } catch (error) {
      if (error instanceof CliError) throw error;
      const address = addressOf(url);
      // An error without a system code came from an HTTP response.
      const answered =
        codeOf(error) === undefined && !(error instanceof Error && error.name === "TimeoutError");
      let finding: Finding =
        answered && !(error instanceof NotReady)
          ? { listener: "http", why: whyUnreachable(error), absent: false }
          : await whatIsThere(error, address);
      try {
        if (finding.listener === "resp") return await knowing(await reachBeside(address), keyspace);
      } catch (refusal) {
        if (!(refusal instanceof NotReady)) throw refusal;
        finding = await whatIsThere(refusal, address);
      }
      findings.push([url, finding]);
    }
  }
  if (removed !== null) return removed;
  throw noNodeAnswers(findings, "--url");
}

const usableStatus = (url: string): Promise<NodeStatus> =>
  remote().helpsToUpgrade === true ? fetchStatus(url) : atFloor(() => fetchStatus(url));

/** Rejects with `NotReady` if the node lacks the keyspace, and cannot confirm its catalog. */
async function knowing({ url, status }: Reached, keyspace: string | undefined): Promise<Reached> {
  if (keyspace === undefined || status.keyspaces.some(({ name }) => name === keyspace))
    return { url, status };
  return { url, status: await fetchCurrentStatus(url, ADMIN_TIMEOUT_MS) };
}

export const fetchCurrentStatus = async (url: string, timeoutMs = timeout()): Promise<NodeStatus> =>
  refuseOldRelease((await get(url, "/v1/status?current=true", timeoutMs)) as NodeStatus);

/** Reaches a node over HTTP, given its RESP address. */
async function reachBeside(resp: Address): Promise<Reached> {
  const elsewhere = (why: string) =>
    new CliError(
      `${formatAddress(resp)} is a port for Redis clients, and ${why}`,
      "Name the HTTP port of a node with --url (KVORUM_URL).",
      EXIT.unreachable,
    );
  const connection = await openConnection(resp);
  const own = await statusOver(connection).finally(() => connection.close());
  if (own?.nodes.length === 0) throw notJoined(own);
  const http = own?.nodes.find(({ id }) => id === own.id)?.http ?? "";
  if (own === null || http === "") throw elsewhere("no Kvorum with an HTTP port is behind it");
  await findPublishedPorts(own);
  const url = urlOfHost(http);
  const status = await usableStatus(url).catch(async (error: unknown) => {
    if (error instanceof CliError || error instanceof NotReady) throw error;
    throw elsewhere(`its node's HTTP port, ${http}, does not answer (${whyUnreachable(error)})`);
  });
  // Behind forwarded ports, a node's advertised address may lead to another cluster.
  if (status.cluster !== own.cluster)
    throw elsewhere(`${http}, which its node names, is not of that cluster`);
  return { url, status };
}

/** A node knows no addresses, not even its own, before it has joined. */
export const notJoined = ({ name, waiting }: NodeStatus): NotReady =>
  new NotReady(
    `${name} has not joined a cluster yet${waiting === null ? "" : `: it waits for ${waiting.reason}`}`,
  );

function addressOf(url: string): Address {
  const { hostname, port, protocol } = new URL(url);
  return {
    host: hostname.replace(/^\[|\]$/g, ""),
    port: port === "" ? (protocol === "https:" ? 443 : 80) : Number(port),
  };
}

const timeout = (): number => (remote().login === null ? STATUS_TIMEOUT_MS : LOGIN_TIMEOUT_MS);

/** Unlike `lookUp`, lets a failure of the connection through, so that the caller can ask another node. */
async function get<Path extends string>(
  url: string,
  path: Path,
  timeoutMs = timeout(),
): Promise<AnswerAt<Path>> {
  const { body } = await answerOf(await requestJson("GET", url + path, timeoutMs));
  return body as AnswerAt<Path>;
}

export async function fetchStatus(url: string, timeoutMs = timeout()): Promise<NodeStatus> {
  await refuseRespPort(addressOf(url), timeoutMs);
  const body = await get(url, "/v1/status", timeoutMs);
  if (typeof body !== "object" || body === null || !("replicas" in body))
    throw new Error("it is not a Kvorum node");
  return refuseOldRelease(body);
}

/** Needs no login. */
export async function fetchReadiness(url: string, timeoutMs: number): Promise<boolean> {
  return (await requestJson("GET", `${url}/health/ready`, timeoutMs)).ok;
}

/** `host`: a node's HTTP address, as the cluster reports it. */
export function fetchMetrics(host: string): Promise<string> {
  const read = async (response: IncomingMessage): Promise<string> => {
    const page = await text(response);
    const { statusCode } = response;
    if (statusCode === 200) return page;
    throw new Error(statusCode === 403 ? "this needs the grant read:_cluster" : `HTTP status ${statusCode}`);
  };
  if (host === "") return Promise.reject(new Error("it has no HTTP port"));
  return requestWith(read, "GET", `${urlOfHost(host)}/metrics`, LOGIN_TIMEOUT_MS);
}

export const fetchMembers = (url: string) => get(url, "/v1/members");
export const listUsers = (url: string) => get(url, "/v1/users");
export const fetchLostFiles = (url: string) => get(url, "/v1/lost");
export const fetchExplanation = (url: string, keyspace: string) =>
  get(url, `/v1/keyspaces/${encodeURIComponent(keyspace)}/explain`);

const lostPath = (file: string): string => `/v1/lost/${encodeURIComponent(file)}`;

/** One JSON object a line. */
export async function fetchLostWrites(url: string, file: string): Promise<string> {
  return String((await get(url, lostPath(file), ADMIN_TIMEOUT_MS)) ?? "");
}

export async function settleLost(url: string, file: string): Promise<void> {
  await answerOf(await requestJson("DELETE", url + lostPath(file), timeout()));
}

/** Fails at once if access is refused, since another node would refuse it too. */
async function answerOf(answer: HttpAnswer): Promise<HttpAnswer> {
  if (answer.ok) return answer;
  const message = errorText(answer.body) ?? `HTTP status ${answer.status}`;
  if (answer.status === 503 && errorText(answer.body) !== undefined) throw new NotReady(message);
  checkLogin(answer);
  throw new Error(message);
}

const adviceOf = (error: { code?: string; hint?: string } | undefined): string =>
  error?.code === "unauthenticated" ? LOGIN_ADVICE : (error?.hint ?? "See the node's log.");

export class LoginRefused extends CliError {
  readonly isThrottled: boolean;

  constructor({ status, body }: HttpAnswer) {
    const { error } = (body ?? {}) as { error?: { code?: string; hint?: string } };
    super(errorText(body) ?? `HTTP status ${status}`, adviceOf(error));
    this.isThrottled = status === 429;
  }
}

export function checkLogin(answer: HttpAnswer): HttpAnswer {
  if ([401, 403, 429].includes(answer.status)) throw new LoginRefused(answer);
  return answer;
}

/** Carries out a request through this node and returns what it says. */
export async function administer(url: string, request: AdminInput): Promise<string> {
  const movesKeys = ["keyspace-create", "keyspace-take-over", "migration-start"].includes(request.type);
  return (await carryOut(url, request, movesKeys ? HANDOVER_TIMEOUT_MS : ADMIN_TIMEOUT_MS)).detail;
}

/** A status shows the change from `catalogVersion` on. */
export async function requestChange(
  url: string,
  request: AlterRequest | Extract<AdminInput, { readonly type: "keyspace-spread" }>,
): Promise<{ readonly detail: string; readonly catalogVersion: number }> {
  const { detail, catalogVersion = 0 } = await carryOut(url, request, ADMIN_TIMEOUT_MS);
  return { detail, catalogVersion };
}

/** What the request would do. It is refused as it would be if it were meant. */
export async function fetchPlan(url: string, request: PlannedRequest): Promise<Plan> {
  const { plan } = await carryOut(url, { ...request, dryRun: true }, ADMIN_TIMEOUT_MS);
  if (plan !== undefined) return plan;
  throw new CliError(
    `${url} answered without a plan`,
    "Look with `kvorum status` whether anything has changed.",
  );
}

/** Compares the replicas of a shard. */
export async function verifyShard(url: string, group: GroupId, repair?: RepairOrder): Promise<Verification> {
  const { verification } = await carryOut(url, { type: "verify", group, repair }, VERIFY_TIMEOUT_MS);
  if (verification !== undefined) return verification;
  throw new CliError(`${url} compared nothing`, "Ask another node.");
}

async function carryOut(url: string, request: AdminInput, timeoutMs: number) {
  const answer = await change(url, "/v1/admin", request, "kvorum status", timeoutMs);
  return { detail: "done", ...answer };
}

/**
 * Estimates the key count for a progress bar. Returns undefined if the node cannot tell now.
 */
export async function countKeys(url: string, keyspace: string): Promise<number | undefined> {
  const path = `/v1/keyspaces/${encodeURIComponent(keyspace)}/size`;
  const answer = await requestJson("GET", url + path, STATUS_TIMEOUT_MS).catch(() => null);
  return answer?.ok === true ? (answer.body as { keys: number }).keys : undefined;
}

/** Reads from one node. Any failure is a `CliError`. */
export async function lookUp<Path extends string>(url: string, path: Path): Promise<AnswerAt<Path>> {
  const answer = await requestJson("GET", url + path, ADMIN_TIMEOUT_MS).catch((error: unknown) => {
    const message = `the answer of ${url} did not arrive (${whyUnreachable(error)})`;
    throw new CliError(message, "Try again, or name another node with --url.", EXIT.unreachable, error);
  });
  return bodyOf(answer, "") as AnswerAt<Path>;
}

/** `checkCommand`: a command that shows whether the change was made. */
export async function change<Path extends string>(
  url: string,
  path: Path,
  request: unknown,
  checkCommand: string,
  timeoutMs = ADMIN_TIMEOUT_MS,
  method: "POST" | "DELETE" = "POST",
): Promise<AnswerAt<Path>> {
  let answer: HttpAnswer;
  try {
    answer = await requestJson(method, url + path, timeoutMs, request);
  } catch (error) {
    throw new CliError(
      `the answer of ${url} did not arrive (${whyUnreachable(error)}): the change may or may not have been made`,
      `Look with \`${checkCommand}\` before you try again.`,
      EXIT.unreachable,
      error,
    );
  }
  return bodyOf(answer, " (it may have been done all the same)") as AnswerAt<Path>;
}

/** `doubt` is appended to an error whose outcome is unknown. */
function bodyOf(answer: HttpAnswer, doubt: string): unknown {
  if (answer.ok) return answer.body;
  const { error } = answer.body as { error?: { message?: string; hint?: string; definite?: boolean } };
  const unsure = error?.definite === false ? doubt : "";
  throw new CliError(
    `${error?.message ?? `HTTP status ${answer.status}`}${unsure}`,
    adviceOf(error),
    EXIT.failed,
    error,
  );
}

function errorText(body: unknown): string | undefined {
  return (body as { error?: { message?: string } } | null)?.error?.message;
}
