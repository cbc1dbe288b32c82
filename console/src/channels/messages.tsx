/** A live feed of the messages on pub/sub channels. */
import { type ReactNode, useState } from "react";
import { type Output, type ServerEvent, useEvents } from "../api/index.ts";
import { base64url, type JsonBytes, Line, lineOf } from "../listing/index.ts";
import { Button, Card, type Column, Empty, ErrorNotice, formatTime, plural, Table } from "../ui/index.ts";

/** A rate limit: users cannot read faster, and a busy channel must not load the node. */
const PER_SECOND = 20;
const KEPT = 200;
const KEPT_CHARACTERS = 2_000;

interface Heard {
  readonly serial: number;
  readonly at: number;
  /** Null if `text` is a notice about the stream. */
  readonly channel: JsonBytes | null;
  readonly text: string;
}

const COLUMNS: readonly Column<Heard>[] = [
  { header: "Time", cell: ({ at }) => formatTime(at) },
  { header: "Channel", cell: ({ channel }) => channel !== null && <Line value={channel} /> },
  {
    header: "Message",
    cell: ({ channel, text }) => <span className={channel === null ? "muted" : "mono"}>{text}</span>,
  },
];

function rowOf({ event, data }: ServerEvent): Pick<Heard, "channel" | "text"> {
  const {
    channel = null,
    message = "",
    count = 0,
  } = data as Partial<Output<"GET /v1/channels/listen"> & { count: number }>;
  if (event === "start") return { channel, text: "Listening from here on." };
  if (event === "dropped") return { channel, text: `${plural(count, "message")} left out.` };
  return { channel, text: lineOf(message, KEPT_CHARACTERS) };
}

export function Messages({
  name,
  isPattern,
}: {
  readonly name: JsonBytes;
  readonly isPattern: boolean;
}): ReactNode {
  const [heard, setHeard] = useState<readonly Heard[]>([]);
  const [listens, setListens] = useState(true);
  const query = {
    [isPattern ? "pattern" : "channel"]: base64url(name),
    keyEncoding: "base64url",
    rate: String(PER_SECOND),
  } as const;
  const problem = useEvents("GET /v1/channels/listen", listens ? { query } : null, (event) => {
    // `start` and `dropped` already show where messages are missing.
    if (event.event === "gap") return;
    const row = { ...rowOf(event), at: Date.now() };
    setHeard((old) => [{ ...row, serial: (old[0]?.serial ?? 0) + 1 }, ...old.slice(0, KEPT - 1)]);
  });
  const actions = (
    <>
      <Button onPress={() => setHeard([])}>Clear</Button>
      <Button onPress={() => setListens(!listens)}>{listens ? "Stop" : "Listen"}</Button>
    </>
  );
  return (
    <Card
      title="Messages"
      description={`The latest ${KEPT}, at most ${PER_SECOND} a second, while this tab is visible.`}
      actions={actions}
    >
      {problem && <ErrorNotice error={problem} />}
      <Table
        label="Messages"
        columns={COLUMNS}
        rows={heard}
        rowKey={({ serial }) => serial}
        empty={<Empty title="No messages" />}
      />
    </Card>
  );
}
