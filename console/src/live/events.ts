/** Reads a node's server-sent events. `EventSource` would, but it cannot send `Authorization`. */

export interface ServerEvent {
  readonly name: string;
  readonly id: string | undefined;
  readonly data: unknown;
}

/** Nodes send a heartbeat every ten seconds: a longer silence is a node that hangs, or a connection that is lost. */
const SILENCE_MS = 15_000;

/** Resolves when the stream ends or falls silent. */
export async function readEvents(response: Response, onEvent: (event: ServerEvent) => void): Promise<void> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const silence = setTimeout(() => void reader.cancel(), SILENCE_MS);
    const { done, value } = await reader.read().finally(() => clearTimeout(silence));
    if (done) return;
    const blocks = (rest + value).split("\n\n");
    rest = blocks.pop()!;
    for (const block of blocks) {
      const lines = block.split("\n");
      const [name, id, data] = ["event: ", "id: ", "data: "].map((field) =>
        lines.find((line) => line.startsWith(field))?.slice(field.length),
      );
      if (name !== undefined && data !== undefined) onEvent({ name, id, data: JSON.parse(data) });
    }
  }
}
