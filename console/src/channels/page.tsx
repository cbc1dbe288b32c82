/** The Channels page: lists pub/sub channels, and publishes to them. */
import { type ReactNode, useState } from "react";
import { call, type Output, useApi, useSession } from "../api/index.ts";
import {
  base64url,
  DetailPage,
  Frame,
  fromQuery,
  inQuery,
  type JsonBytes,
  Line,
  lineOf,
  ListPage,
  Lookup,
  PAGE_ROWS,
  Paged,
  PrefixField,
  Primer,
  type Subject,
  useParameter,
} from "../listing/index.ts";
import {
  Badge,
  Button,
  Card,
  type Column,
  Field,
  formatCount,
  href,
  navigate,
  notify,
  plural,
  useAction,
  useDraft,
  usePlace,
  type Work,
} from "../ui/index.ts";
import { Messages } from "./messages.tsx";

type Subscription = Output<"GET /v1/channels/subscriptions">["subscriptions"][number];

const CHANNELS: Subject = {
  id: "channels",
  title: "Channels",
  description: "Publish/subscribe over all nodes. A channel is listed while somebody listens.",
  primer: {
    title: "Nobody is listening",
    sentence:
      "A channel brings a message to whoever listens at that moment, at any node, and stores nothing. Use Listen above, or run these in two terminals:",
    snippet: "redis-cli SUBSCRIBE news\nredis-cli PUBLISH news hello",
  },
};

const linkTo = (name: JsonBytes, isPattern: boolean): string =>
  href([CHANNELS.id], inQuery(isPattern ? "pattern" : "name", name));

const COLUMNS: readonly Column<Subscription>[] = [
  {
    header: "Name",
    cell: ({ name, pattern }) => (
      <>
        <a href={linkTo(name, pattern)}>
          <Line value={name} />
        </a>{" "}
        {pattern && <Badge>pattern</Badge>}
      </>
    ),
  },
  {
    header: "Subscribers",
    end: true,
    cell: ({ subscribers }) => subscribers > 0 && formatCount(subscribers),
  },
];

export function ChannelsPage(): ReactNode {
  const { query } = usePlace();
  const [channel, pattern] = [fromQuery(query, "name"), fromQuery(query, "pattern")];
  const name = channel ?? pattern;
  return (
    <Frame selected={name === null ? null : JSON.stringify([channel, pattern])}>
      {name === null ? (
        <Subscriptions />
      ) : (
        <DetailPage
          subject={CHANNELS}
          title={lineOf(name)}
          description={
            channel === null ? "All channels that match this pattern" : "The messages of this channel"
          }
        >
          <Publish channel={channel} />
          <Messages name={name} isPattern={channel === null} />
        </DetailPage>
      )}
    </Frame>
  );
}

/** The empty state, with an example that connects to this cluster. */
function NobodyListens(): ReactNode {
  const { node, user } = useSession();
  const nodes = useApi("GET /v1/cluster").data?.nodes.filter(({ resp }) => resp !== "") ?? [];
  const address = (nodes.find(({ name }) => name === node) ?? nodes[0])?.resp ?? "";
  const [, host = "HOST", port = "PORT"] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
  const command = `redis-cli -h ${host} -p ${port}${user === null ? "" : ` --user ${user} --askpass`}`;
  const snippet = CHANNELS.primer.snippet.replaceAll("redis-cli", () => command);
  return <Primer subject={{ ...CHANNELS, primer: { ...CHANNELS.primer, snippet } }} />;
}

function Subscriptions(): ReactNode {
  const [prefix] = useParameter("prefix");
  const listen = (name: string): void => navigate(linkTo(name, /[*?]/.test(name)));
  return (
    <ListPage
      subject={CHANNELS}
      actions={<Lookup label="Channel or pattern" action="Listen" onSubmit={listen} />}
    >
      <div className="row">
        <PrefixField />
      </div>
      <Paged<Subscription>
        label="Channels"
        of={[prefix]}
        columns={COLUMNS}
        rowKey={({ name }) => base64url(name)}
        empty={<NobodyListens />}
        load={async (from, signal) => {
          const query = { prefix, cursor: from, limit: String(PAGE_ROWS) };
          const { subscriptions, cursor } = await call("GET /v1/channels/subscriptions", { query }, signal);
          return { rows: subscriptions, cursor };
        }}
      />
    </ListPage>
  );
}

const OF_CHANNEL = ["name", "name64", "pattern", "pattern64"];

/** The publish form. Asks for a channel if none is given. */
function Publish({ channel }: { readonly channel: JsonBytes | null }): ReactNode {
  const [typed, setTyped] = useState("");
  const [message, setMessage] = useState("");
  const { run, refusal, isPending } = useAction({ role: "publish" });
  useDraft(message !== "", OF_CHANNEL);
  const publish: Work = async (send) => {
    const { receivers } = await send("POST /v1/channels/publish", {
      body: { channel: channel ?? typed, message },
    });
    notify(`Published to ${plural(receivers, "subscriber")}.`);
    setMessage("");
  };
  return (
    <Card>
      <form
        className="row listing-form"
        onSubmit={(event) => {
          event.preventDefault();
          void run(publish);
        }}
      >
        {channel === null && <Field label="Channel" value={typed} onChange={setTyped} isRequired mono />}
        <Field label="Message" value={message} onChange={setMessage} mono />
        <Button type="submit" variant="primary" isDisabled={refusal !== null} isPending={isPending}>
          Publish
        </Button>
      </form>
      {refusal !== null && <p className="muted">{refusal}</p>}
    </Card>
  );
}
