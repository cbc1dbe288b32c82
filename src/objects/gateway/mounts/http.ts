/** What a request without a WebSocket needs, whichever server has received it. */
import type { PageConnections } from "../connections.ts";
import { failure, OLD_PAGE } from "../failures.ts";
import { parseRequestHead } from "../parse.ts";
import { MAX_REQUEST_BYTES, NDJSON } from "../../protocol/http.ts";
import type { Failure, GatewayMessage } from "../../protocol/messages.ts";
import type { Handshake, PageSocket, ResponseListener } from "../socket.ts";

export interface HttpAnswer {
  readonly status: number;
  readonly headers: Record<string, string>;
  /** Set if the request is accepted. It writes the lines of the response. */
  readonly serve?: (response: PageSocket) => ResponseListener;
  readonly body?: string;
}

const REFUSED_ON_THE_WAY = failure(
  "unreachable",
  `The page's request was refused or damaged on its way to the gateway. Let proxies pass the content type ${NDJSON}.`,
);

export const statusOf = ({ code }: Failure): number => (code === "forbidden" ? 403 : 503);

/** Checks a request and reads its body. Never rejects. */
export async function examine(
  connections: PageConnections,
  method: string,
  handshake: Handshake,
  body: AsyncIterable<Uint8Array> | null,
): Promise<HttpAnswer> {
  const headers: Record<string, string> = {
    "content-type": NDJSON,
    // Compression and nginx would hold frames back.
    "cache-control": "no-store, no-transform",
    "x-accel-buffering": "no",
    vary: "origin",
  };
  const refuse = (status: number, error: Failure, retry = status === 503): HttpAnswer => {
    const bye: GatewayMessage = { type: "bye", error, retry };
    return { status, headers, body: `${JSON.stringify([bye])}\n` };
  };
  const refusal = connections.refusalOf(handshake);
  if (refusal?.code === "forbidden") return refuse(403, refusal);
  const { origin, "content-type": type } = handshake.headers;
  if (typeof origin === "string") {
    headers["access-control-allow-origin"] = origin;
    headers["access-control-allow-credentials"] = "true";
    // So that the page can see whether it has HTTP/2.
    headers["timing-allow-origin"] = origin;
  }
  if (method === "OPTIONS") {
    headers["access-control-allow-headers"] = "content-type, authorization";
    headers["access-control-max-age"] = "7200";
    return { status: 204, headers };
  }
  const isNdjson = String(type).split(";")[0]!.trim().toLowerCase() === NDJSON;
  if (refusal !== null && !isNdjson) return refuse(503, refusal);
  if (method !== "POST") {
    headers["allow"] = "POST, OPTIONS";
    return refuse(405, failure("bad-request", "This is a gateway of Kvorum. Use connectPage to reach it."));
  }
  // A form of another site cannot send these types.
  if (!isNdjson && !/^application\/json\s*(;|$)/i.test(String(type)))
    return refuse(415, failure("bad-request", `The content type has to be ${NDJSON}.`));

  const decoder = new TextDecoder("utf-8", { fatal: true });
  let [text, bytes] = ["", 0];
  try {
    for await (const chunk of body ?? []) {
      if ((bytes += chunk.length) > MAX_REQUEST_BYTES)
        return refuse(413, failure("too-large", `The request exceeds ${MAX_REQUEST_BYTES} bytes.`));
      text += decoder.decode(chunk, { stream: true });
    }
    text += decoder.decode();
  } catch {
    return refuse(
      400,
      failure("bad-request", "The body is cut off, is not UTF-8, or has been read already."),
    );
  }
  // Only earlier pages send JSON. One of 1.4.0 does so, with revision 0, to learn why its request was refused. The checks
  // above have repeated any reason of the gateway's own.
  if (!isNdjson)
    return text.includes('"revision":0') ? refuse(415, REFUSED_ON_THE_WAY, true) : refuse(415, OLD_PAGE);

  const [head = "", ...frames] = text.split("\n");
  const request = parseRequestHead(head);
  if (request === null) return refuse(400, REFUSED_ON_THE_WAY, true);
  // A gateway that takes no new pages still serves those that it has, and passes on the requests of others.
  if (refusal !== null && (request.home === undefined || connections.status.state === "closed"))
    return refuse(503, refusal);
  await connections.httpSockets.start();
  return {
    status: 200,
    headers,
    serve: (response) => connections.httpSockets.serve(request, frames, handshake, response),
  };
}
