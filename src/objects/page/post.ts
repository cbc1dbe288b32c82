/** What every request of the HTTP transport shares. */
import { NDJSON } from "../protocol/http.ts";
import { definite } from "./errors.ts";
import type { Runtime } from "./runtime.ts";

/** A proxy or a login may answer in its place. */
export const isOfGateway = ({ headers }: Response): boolean =>
  !!headers.get("content-type")?.startsWith(NDJSON);

export async function post(runtime: Runtime, url: string, init: RequestInit): Promise<Response> {
  const response = await (runtime.fetch ?? fetch)(url, {
    method: "POST",
    headers: { "content-type": NDJSON },
    credentials: "include",
    ...init,
  });
  // A login in front of the gateway has answered in its place.
  if (response.status === 401 || (response.redirected && !isOfGateway(response)))
    throw definite(
      "unauthenticated",
      `The request for ${url} got status ${response.status} from ${response.url}.`,
    );
  return response;
}

/** The whole lines. A last one that is cut off is left out. */
export async function* linesOf(response: Response): AsyncGenerator<string> {
  const reader = response.body!.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  for (let read; !(read = await reader.read()).done;) {
    const lines = decoder.decode(read.value as Uint8Array, { stream: true }).split("\n");
    lines[0] = rest + lines[0]!;
    rest = lines.pop()!;
    yield* lines;
  }
}
