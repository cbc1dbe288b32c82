/** The page. Each `useView` stays live, so nothing here fetches or refreshes. */
import { useView } from "kvorum/react";
import { useEffect } from "react";
import { createRoot } from "react-dom/client";
import { NAME } from "../names.ts";
import { app, attempt, dismiss, me, useFailures } from "./app.ts";
import { MessageForm, NameForm } from "./forms.tsx";

/** The key of a message that the page shows before the channel has stored it. */
const UNSENT = "";

const hashOf = (channel: string): string => `#${encodeURIComponent(channel)}`;

function ChannelLink({ name, isOpen }: { name: string; isOpen: boolean }) {
  const { view: unread = 0 } = useView(app.channels, name, "unread");
  return (
    <a href={hashOf(name)} aria-current={isOpen}>
      #{name} {unread > 0 && !isOpen && <b>({unread > 99 ? "99+" : unread})</b>}
    </a>
  );
}

const Answer = ({ text }: { text: string | undefined }) =>
  text !== undefined && <blockquote>Assistant: {text}</blockquote>;

function Channel({ name }: { name: string }) {
  const { view = [], call, optimistic, hasMore, loadMore } = useView(app.channels, name, "history");
  const { view: drafts } = useView(app.channels, name, "answering");
  const last = view.findLast(({ key }) => key !== UNSENT)?.key;
  useEffect(() => void (last && call.markRead(last).catch(console.warn)), [call, last]);
  const send = (method: "post" | "ask", text: string): void =>
    attempt(
      optimistic((rows) => [...rows, { key: UNSENT, value: { author: me, text } }])[method](text),
      text,
    );
  return (
    <>
      <header>
        <h2>#{name}</h2>
        <button onClick={() => attempt(call.leave())}>Leave</button>
      </header>
      <section>
        {view.toReversed().map(({ key, value }, at) => (
          <article key={key === UNSENT ? `unsent ${at}` : key}>
            <b>{value.author}</b> {value.text}
            {key === UNSENT && <small> Sending…</small>}
            <Answer text={value.answer ?? drafts?.[key]} />
          </article>
        ))}
        {hasMore && <button onClick={loadMore}>Load older</button>}
      </section>
      <MessageForm send={send} />
    </>
  );
}

const Failures = () =>
  useFailures().map((failure, at) => (
    <aside key={at} role="alert">
      <p>
        {failure.reason} {failure.text !== undefined && <q>{failure.text}</q>}
      </p>
      <button onClick={() => dismiss(failure)}>Dismiss</button>
    </aside>
  ));

function join(channel: string): void {
  location.hash = hashOf(channel);
  attempt(app.channels.get(channel).call.join(), channel);
}

function Chat({ hash }: { hash: string }) {
  const { view, call, status, error } = useView(app.users, me, "myChannels");
  if (view === null) return <main>This account is deleted.</main>;
  const open = view?.find((name) => hashOf(name) === hash);
  const hint = view?.length
    ? "Choose one of your channels, or join another."
    : "Join a channel, such as “general”. Any new name starts one.";
  return (
    <>
      <nav>
        <h1>{me}</h1>
        {view?.map((name) => (
          <ChannelLink key={name} name={name} isOpen={name === open} />
        ))}
        <NameForm label="Join a channel" button="Join" choose={join} />
        <button onClick={() => confirm("Delete all?") && attempt(call.deleteAccount())}>Delete me</button>
      </nav>
      <main>
        {status === "offline" && <aside role="status">Offline. What you send waits on this device.</aside>}
        <Failures />
        {open !== undefined ? (
          <Channel key={open} name={open} />
        ) : (
          <p>{view === undefined ? (error?.message ?? "Connecting…") : hint}</p>
        )}
      </main>
    </>
  );
}

const logIn = (name: string): void => location.assign(`?${new URLSearchParams({ name })}`);
const entrance = (
  <main>
    <h1>Who are you?</h1>
    <NameForm label="Your name" button="Enter" initial={me} choose={logIn} />
  </main>
);
const root = createRoot(document.querySelector("#root")!);
const show = () => root.render(NAME.test(me) ? <Chat hash={location.hash} /> : entrance);
addEventListener("hashchange", show);
show();
