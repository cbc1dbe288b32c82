/**
 * Diagnoses what is listening at an address where a node was expected. Users name the wrong port, omit TLS,
 * or use it on a plain port, and socket errors reveal none of these.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { tlsProblem, type TlsReason, tlsReason } from "../../../core/text/tls-problems.ts";
import type { Address } from "../../../core/world.ts";
import { CliError, codeOf, EXIT, messageOf } from "../failure.ts";
import { type Remote, remote } from "./login.ts";

export type ListenerKind = "resp" | "http" | "encrypted" | "plain" | "unknown";

const PROBE_TIMEOUT_MS = 3_000;
/** An HTTP port answers 400. A proper request would make a RESP port log a warning. */
const PROBE = "PING\r\n\r\n";

/** Encrypted where the command line says so; then `secureConnect` tells that it is open. */
export function openSocket({ host, port }: Address, { ca, encrypted, identity }: Remote = remote()): Socket {
  if (!encrypted) return connect({ host, port, noDelay: true });
  const trusted = ca === null ? {} : { ca };
  const socket = connectTls({
    host,
    port,
    ...trusted,
    ...identity,
    ...(isIP(host) === 0 ? { servername: host } : {}),
  });
  return socket.setNoDelay(true);
}

async function listenerAt(address: Address): Promise<ListenerKind> {
  const { encrypted } = remote();
  const listener = listenerOf(await answerOf(openSocket(address), encrypted ? "secureConnect" : "connect"));
  if (listener !== "unknown") return listener;
  if (encrypted) {
    const plain = listenerOf(await answerOf(connect(address), "connect"));
    return plain === "unknown" ? "unknown" : "plain";
  }
  return (await speaksTls(address)) ? "encrypted" : "unknown";
}

/**
 * Fails as an HTTP request would if the user has named the address without http://, and a RESP port or a silent one
 * is there. The request itself would make a node log a warning.
 */
export async function refuseRespPort(address: Address, timeoutMs: number): Promise<void> {
  const { ports, encrypted } = remote();
  const named = ports?.named.find(({ host, port }) => host === address.host && port === address.port);
  if (named === undefined || named.isHttp) return;
  const answer = await answerOf(openSocket(address), encrypted ? "secureConnect" : "connect", timeoutMs);
  if (answer === null) throw timedOut();
  if (listenerOf(answer) === "resp")
    throw Object.assign(new Error("it does not speak HTTP"), { code: "HPE_INVALID_CONSTANT" });
}

export const timedOut = (): Error => Object.assign(new Error("no answer in time"), { name: "TimeoutError" });

function listenerOf(answer: string | null): ListenerKind {
  if (answer === null) return "unknown";
  if (answer.startsWith("HTTP/")) return "http";
  return /^[-+:$*]/.test(answer) ? "resp" : "unknown";
}

/** The first bytes; empty if the connection ends without any, and null if none come in time. */
function answerOf(
  socket: Socket,
  opened: "connect" | "secureConnect",
  timeoutMs = PROBE_TIMEOUT_MS,
): Promise<string | null> {
  return new Promise((resolve) => {
    const done = (answer: string | null): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.setTimeout(timeoutMs, () => done(null));
    socket.once(opened, () => socket.write(PROBE));
    socket.once("data", (chunk: Buffer) => done(chunk.toString("latin1")));
    socket.on("error", () => done(""));
    socket.once("close", () => done(""));
  });
}

/** Accepts any certificate, since no data is sent on this connection. */
function speaksTls({ host, port }: Address): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTls({ host, port, rejectUnauthorized: false });
    const done = (speaks: boolean): void => {
      socket.destroy();
      resolve(speaks);
    };
    socket.setTimeout(PROBE_TIMEOUT_MS, () => done(false));
    socket.once("secureConnect", () => done(true));
    // A peer port aborts the handshake of a client without a certificate.
    socket.on("error", (error) => done(/alert/.test(error.message)));
    socket.once("close", () => done(false));
  });
}

/** A Kvorum node answered that it cannot do this yet. Another node may be able to. */
export class NotReady extends Error {
  override readonly name = "NotReady";
}

/** What is at an address instead of what was expected. */
export interface Finding {
  readonly listener: ListenerKind;
  /** Completes "no node answers at X (…)". */
  readonly why: string;
  /** Nothing appears to be listening. */
  readonly absent: boolean;
  /** The address is right, but the node is not ready. */
  readonly notReady?: true;
}

export async function whatIsThere(error: unknown, address: Address): Promise<Finding> {
  const why = whyUnreachable(error);
  if (error instanceof NotReady) return { listener: "unknown", why, absent: false, notReady: true };
  const code = codeOf(error);
  if (code === "ECONNREFUSED" || code === "ENOTFOUND" || (error as Error).name === "TimeoutError")
    return { listener: "unknown", why, absent: true };
  const listener = await listenerAt(address);
  const silent = listener === "unknown" && tlsProblem(error) === null;
  return { listener, why: silent ? SILENT : (REMEDIES[listener] ?? why), absent: false };
}

const SILENT = "it ends the connection without a word; is it the port for other nodes?";
const REMEDIES: Partial<Record<ListenerKind, string>> = {
  encrypted:
    "it expects TLS: name the authority of its certificate with --ca FILE (KVORUM_CA), and in a URL write https:// or kvorums://",
  plain: "it has no TLS: leave out --ca (KVORUM_CA), and in a URL write http:// or kvorum://",
};

/** `findings`: by address, in the order in which they were tried. `flag`: what names other nodes. */
export function noNodeAnswers(
  findings: readonly (readonly [where: string, finding: Finding])[],
  flag: string,
): CliError {
  const reasons = findings.map(([where, { why }]) => `${where} (${why})`).join(", ");
  if (findings.some(([, { notReady }]) => notReady))
    return new CliError(
      `no node is ready at ${reasons}`,
      "Try again later; the node's log says what it waits for. Nothing was done.",
      EXIT.unreachable,
    );
  const advice = findings.every(([, { absent }]) => absent)
    ? `Start a cluster with \`kvorum dev\`, or name a running node with ${flag} (KVORUM_URL).`
    : `Correct that, or name another node with ${flag} (KVORUM_URL). Nothing was done.`;
  return new CliError(`no node answers at ${reasons}`, advice, EXIT.unreachable);
}

const ADVICE: Partial<Record<TlsReason, string>> = {
  untrusted: ": name that with --ca",
  "own-missing": ", as only nodes have; is it the port for other nodes?",
};

/** In a few words. */
export function whyUnreachable(error: unknown): string {
  if (error instanceof Error && error.name === "TimeoutError") return "no answer in time";
  if (isUnknownHost(error)) return "unknown host";
  const reason = tlsReason(error);
  if (reason !== null) return `${tlsProblem(error)}${ADVICE[reason] ?? ""}`;
  switch (codeOf(error)) {
    case "HPE_INVALID_CONSTANT":
      return "it does not speak HTTP";
    case "ECONNREFUSED":
      return "connection refused";
    case "ECONNRESET":
      return "connection lost";
    case undefined:
      if (error instanceof SyntaxError) return "it is not a Kvorum node";
      return messageOf(error);
    default:
      return codeOf(error)!;
  }
}

/** Some resolvers answer a name without a domain with a temporary failure. */
export const isUnknownHost = (error: unknown): boolean =>
  ["ENOTFOUND", "EAI_AGAIN"].includes(codeOf(error) ?? "");
