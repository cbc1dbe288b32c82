/** One request to one member of etcd, and what its failure says about the outcome. */
import { type Agent, type IncomingMessage, request } from "node:http";
import { KvorumError } from "../../core/errors.ts";

/** etcd did not answer, or cannot serve now. */
export class EtcdError extends Error {
  override readonly name = "EtcdError";
  /** The request was not done and never will be. */
  readonly definite: boolean;

  constructor(message: string, definite: boolean) {
    super(message);
    this.definite = definite;
  }
}

export interface Member {
  readonly url: string;
  readonly agent: Agent;
  readonly token?: string;
}

const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;

/**
 * gRPC's invalid argument, permission denied and unauthenticated. Excludes "resource exhausted": a write that
 * reaches etcd's quota may be applied and still get that error.
 */
const DEFINITE_CODES: ReadonlySet<unknown> = new Set([3, 7, 16]);
const TOO_LARGE = /request is too large|larger than max|too many operations/;

/** The messages of the answer: one, or those of a stream. `timeout`: the longest silence; 0: any. */
export async function* post<T>(
  { url, agent, token }: Member,
  path: string,
  body: object,
  { timeout, signal }: { readonly timeout: number; readonly signal?: AbortSignal },
): AsyncGenerator<T, void> {
  const headers = {
    "content-type": "application/json",
    // Makes a partitioned member report an error and end its watches.
    "grpc-metadata-hasleader": "true",
    ...(token !== undefined && { authorization: token }),
  };
  const outgoing = request(`${url}/v3/${path}`, { method: "POST", agent, headers, timeout, signal });
  let isConnected = false;
  outgoing.on("socket", (socket) => {
    if (socket.connecting) socket.once("connect", () => (isConnected = true));
    else isConnected = true;
  });
  outgoing.on("timeout", () => outgoing.destroy(new Error(`no answer within ${timeout} ms`)));
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.on("response", resolve).on("error", reject).end(JSON.stringify(body));
    });
    for await (const line of linesOf(response)) {
      if (!line.startsWith("{"))
        throw new Error(
          `HTTP ${response.statusCode} from what should be etcd's JSON gateway: ${JSON.stringify(line.slice(0, 200))}`,
        );
      const parsed: unknown = JSON.parse(line);
      if (response.statusCode !== 200) throw refusalOf(url, parsed as Refusal);
      yield parsed as T;
    }
  } catch (error) {
    if (error instanceof EtcdError || error instanceof KvorumError) throw error;
    const { message, code } = error as NodeJS.ErrnoException;
    throw new EtcdError(`${url}: ${message.trim() || code}`, !isConnected);
  }
}

interface Refusal {
  readonly code?: number;
  readonly message?: string;
}

const refusalOf = (url: string, { code, message = "refused" }: Refusal): Error =>
  TOO_LARGE.test(message)
    ? new KvorumError("too-large", `The request exceeds a limit of etcd (${message}).`)
    : new EtcdError(`${url}: ${message}`, DEFINITE_CODES.has(code));

async function* linesOf(response: IncomingMessage): AsyncGenerator<string, void> {
  let line = "";
  for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) {
    for (const [at, piece] of chunk.split("\n").entries()) {
      if (at > 0 && line !== "") yield line;
      line = at > 0 ? piece : line + piece;
    }
    if (line.length > MAX_MESSAGE_BYTES) throw tooMuchRead();
  }
  if (line !== "") yield line;
}

/** That many bytes fill a message, in base64. */
export const MAX_READ_BYTES = (MAX_MESSAGE_BYTES / 4) * 3;

export const tooMuchRead = (): KvorumError =>
  new KvorumError("too-large", "One request reads at most 48 MiB from etcd.");
