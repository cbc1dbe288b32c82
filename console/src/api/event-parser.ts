/** A parser of server-sent events. */

export interface ServerEvent {
  readonly event: string;
  readonly id: string | undefined;
  /** Parsed JSON. */
  readonly data: unknown;
}

/**
 * Returns an incremental parser: it takes chunks of an event stream, and returns the events that each
 * completes.
 */
export function eventParser(): (text: string) => ServerEvent[] {
  let unfinished = "";
  const fields = new Map<string, string>();
  return (text) => {
    const lines = text.split("\n");
    lines[0] = unfinished + lines[0]!;
    unfinished = lines.pop()!;
    const events: ServerEvent[] = [];
    for (const line of lines) {
      const colon = line.indexOf(":");
      if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 1).trimStart());
      if (line !== "") continue;
      const data = fields.get("data");
      if (data !== undefined)
        events.push({
          event: fields.get("event") ?? "message",
          id: fields.get("id"),
          data: JSON.parse(data),
        });
      fields.clear();
    }
    return events;
  };
}
