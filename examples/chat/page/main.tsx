/** The page. Each `useView` stays live, so nothing here fetches or refreshes. */
import { connectPage, keepCalls } from "kvorum/page";
import { useView } from "kvorum/react";
import { useEffect } from "react";
import { createRoot } from "react-dom/client";
import type { App } from "../server.ts";

const me = new URLSearchParams(location.search).get("name") ?? "";
const app = connectPage<App>("/kvorum", { token: me, persist: keepCalls({ views: true }) });
const tell = (error: Error) => alert(error.message);
/** Returns no promise, so the form is empty at once. The page sends the call, also after a reload. */
const submit = (call: (text: string) => Promise<unknown>) => (form: FormData) =>
  void call([...form.values()][0] as string).catch(tell);

function ChannelLink({ name, isOpen }: { name: string; isOpen: boolean }) {
  const { view: unread = 0 } = useView(app.channels, name, "unread");
  return (
    <a href={`#${name}`} aria-current={isOpen}>
      #{name} {unread > 0 && !isOpen && <b>({unread > 99 ? "99+" : unread})</b>}
    </a>
  );
}

const Answer = ({ text }: { text: string | undefined }) =>
  text !== undefined && <blockquote>Assistant: {text}</blockquote>;

function Channel({ name }: { name: string }) {
  const { view = [], call, hasMore, loadMore } = useView(app.channels, name, "history");
  const { view: drafts } = useView(app.channels, name, "answering");
  const last = view.at(-1)?.key;
  useEffect(() => void (last && call.markRead(last).catch(console.warn)), [call, last]);
  return (
    <main>
      <header>
        <h2>#{name}</h2>
        <button onClick={() => call.leave().catch(tell)}>Leave</button>
      </header>
      <section>
        {view.toReversed().map(({ key, value }) => (
          <article key={key}>
            <b>{value.author}</b> {value.text}
            <Answer text={value.answer ?? drafts?.[key]} />
          </article>
        ))}
        {hasMore && <button onClick={loadMore}>Load older</button>}
      </section>
      <form action={submit((text) => call.post(text))}>
        <input name="text" aria-label="Message" autoComplete="off" maxLength={2000} required />
        <button>Send</button>
        <button formAction={submit((text) => call.ask(text))}>Ask</button>
      </form>
    </main>
  );
}

function Chat({ open }: { open: string }) {
  const { view, call } = useView(app.users, me, "myChannels");
  if (view === null) return <main>This account is deleted.</main>;
  return (
    <>
      <nav>
        <h1>{me}</h1>
        {view?.map((name) => (
          <ChannelLink key={name} name={name} isOpen={name === open} />
        ))}
        <form action={submit((name) => app.channels.get((location.hash = name)).call.join())}>
          <input name="channel" placeholder="Join a channel" pattern="\w{1,20}" required />
        </form>
        <button onClick={() => confirm("Delete all?") && call.deleteAccount().catch(tell)}>Delete me</button>
      </nav>
      {view?.includes(open) && <Channel key={open} name={open} />}
    </>
  );
}

const entrance = (
  <main>
    <h1>Who are you?</h1>
    <form>
      <input name="name" placeholder="Your name" pattern="\w{1,20}" required />
    </form>
  </main>
);
const root = createRoot(document.querySelector("#root")!);
const show = () => root.render(me === "" ? entrance : <Chat open={location.hash.slice(1)} />);
addEventListener("hashchange", show);
show();
