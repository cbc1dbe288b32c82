/** Helpers shared by all streams of server-sent events. */
import type { ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";

export const EVENT_STREAM = "text/event-stream";
/**
 * The interval of heartbeat comments, which keep proxies from closing an idle stream and detect dead clients.
 */
export const HEARTBEAT_MS = 10_000;
/** How soon a browser comes back after the stream has ended. */
export const RETRY_MS = 1000;

/** Proxies have to pass each event on at once, and as it is (`X-Accel-Buffering` is nginx's). */
export const STREAM_HEADERS = {
  "content-type": `${EVENT_STREAM}; charset=utf-8`,
  "cache-control": "no-store, no-transform",
  "x-accel-buffering": "no",
};

/**
 * Takes the response over from Fastify. By default the connection closes with the stream, so that it does not delay
 * the endpoint's shutdown.
 */
export function beginStream(
  reply: FastifyReply,
  connection: "close" | "keep-alive" = "close",
): ServerResponse {
  reply.hijack();
  const { raw } = reply;
  for (const [name, value] of Object.entries(reply.getHeaders()))
    if (value !== undefined) raw.setHeader(name, value);
  raw.setHeader("x-content-type-options", "nosniff");
  raw.setHeader("connection", connection);
  return raw.writeHead(200, STREAM_HEADERS);
}

/** Takes the next block only when the reader keeps up. `whenGone` tells that it has left, or that the node stops. */
export async function sendEvents(
  reply: FastifyReply,
  blocks: AsyncIterable<string>,
  whenGone: (gone: () => void) => void,
): Promise<void> {
  const raw = beginStream(reply);
  raw.flushHeaders();
  let isGone = false;
  let resume: (() => void) | undefined;
  raw.on("drain", () => resume?.());
  whenGone(() => {
    isGone = true;
    resume?.();
  });
  try {
    for await (const text of blocks) {
      if (!raw.write(text) && !isGone) await new Promise<void>((resolve) => (resume = resolve));
      if (isGone) break;
    }
  } finally {
    if (raw.writableNeedDrain) raw.destroy();
    else raw.end();
  }
}

/** Without an id, the reader's position stays what it was. */
export function block(event: string, id: string | null, data: unknown): string {
  return `event: ${event}\n${id === null ? "" : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`;
}
