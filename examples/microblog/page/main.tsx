/** The page. React shows whatever users type as text, never as markup. */
import { useEffect, useRef, useState } from "react";
import { createRoot } from "react-dom/client";
import type { Home, Post } from "../blog.ts";
import type { Replica } from "../replicas.ts";

const CROWD = ["bob", "cleo", "dara", "emil", "fay"];
const CLOCK = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium" });
const NEWEST_POSTS = 8;
const RETRY_MS = 500;

/** The front end has found fault with the request itself, so repeating it is of no use. */
class Refusal extends Error {}

interface NewPost {
  readonly id: string;
  readonly user: string;
  readonly text: string;
  readonly time: number;
}

const newPost = (user: string, text: string): NewPost => ({
  id: crypto.randomUUID(),
  user,
  text,
  time: Date.now(),
});

async function ask<T>(path: string, body?: object): Promise<T> {
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  };
  const response = await fetch(`/api/${path}`, body && request);
  const answer = await response.json();
  if (response.ok) return answer;
  if (response.status < 500) throw new Refusal(answer.error.message);
  throw new Error(
    answer.error.message + (body && !answer.error.definite ? " It may still take effect." : ""),
  );
}

/** A post that got no answer may have been stored or not, so it is repeated under its id. Throws a `Refusal`. */
async function publish(post: NewPost, onDelay: (reason: string) => void): Promise<void> {
  for (;;) {
    try {
      return await ask("posts", post);
    } catch (error) {
      if (error instanceof Refusal) throw error;
      onDelay((error as Error).message);
      await new Promise((resolve) => void setTimeout(resolve, RETRY_MS));
    }
  }
}

/** Asks twice a second. Never returns the answer for an earlier `path`. */
function usePolled<T>(path: string): { value?: T; problem?: string } {
  const [state, setState] = useState<{ path?: string; value?: T; problem?: string }>({});
  useEffect(() => {
    let isShown = true;
    const poll = async (): Promise<void> => {
      const next = await ask<T>(path).then(
        (value) => ({ value }),
        ({ message }: Error) => ({ problem: message }),
      );
      if (!isShown) return;
      setState({ path, ...next });
      setTimeout(() => void poll(), 500);
    };
    void poll();
    return () => void (isShown = false);
  }, [path]);
  return state.path === path ? state : {};
}

/** Newest first, each with its position in `posts`. */
const Posts = ({ posts, limit }: { posts: readonly Post[]; limit?: number }) => (
  <ol reversed start={posts.length}>
    {posts
      .toReversed()
      .slice(0, limit)
      .map(({ author, text, time }, i) => (
        <li key={posts.length - i}>
          <b>{author}</b> <time>{CLOCK.format(time)}</time>
          <p>{text}</p>
        </li>
      ))}
  </ol>
);

/** After a click, it waits until `act` fails, or until a new `key` replaces the button. */
function FaultButton({ isDown, act }: { isDown: boolean; act: () => Promise<boolean> }) {
  const [isBusy, setBusy] = useState(false);
  const [label, busyLabel] = isDown ? ["Revive", "reviving…"] : ["Kill", "killing…"];
  const click = async (): Promise<void> => {
    setBusy(true);
    if (!(await act())) setBusy(false);
  };
  return (
    <button disabled={isBusy} onClick={() => void click()}>
      {isBusy ? busyLabel : label}
    </button>
  );
}

function Microblog() {
  const [user, setUser] = useState("ada");
  const [draft, setDraft] = useState("");
  const [waiting, setWaiting] = useState<readonly NewPost[]>([]);
  const [delay, setDelay] = useState("");
  const lastPost = useRef(Promise.resolve());
  useEffect(() => {
    // A reload would lose the waiting posts.
    onbeforeunload = waiting.length > 0 ? (event) => event.preventDefault() : null;
  }, [waiting]);
  const [refusal, setRefusal] = useState("");
  const { value: home, problem } = usePolled<Home>(`home?${new URLSearchParams({ user })}`);
  const { value: cluster } = usePolled<{ replicas: Replica[]; verdict: string; canKill: boolean }>(
    "replicas",
  );
  /** Returns whether the request succeeded, and shows the reason if it did not. */
  const send = async (path: string, body: object): Promise<boolean> => {
    setRefusal("");
    try {
      await ask(path, body);
      return true;
    } catch (error) {
      setRefusal((error as Error).message);
      return false;
    }
  };
  /** Lists `post` as waiting until it has an answer. It is sent once `turn` has resolved. */
  const deliver = async (post: NewPost, turn?: Promise<void>): Promise<void> => {
    setWaiting((all) => [...all, post]);
    await turn;
    try {
      await publish(post, setDelay);
    } catch (error) {
      setRefusal((error as Error).message);
      // The text returns to the box, before whatever the user has typed since.
      setDraft((typed) => (typed === "" ? post.text : `${post.text} ${typed}`));
    }
    setWaiting((all) => all.filter((each) => each !== post));
    setDelay("");
  };
  /** The user's own posts are sent one at a time, so that they keep their order. */
  const post = (): void => {
    setRefusal("");
    setDraft("");
    lastPost.current = deliver(newPost(user, draft), lastPost.current);
  };
  const postAtOnce = (): void => CROWD.forEach((name) => void deliver(newPost(name, `Hello from ${name}!`)));
  return (
    <main>
      <h1>Microblog</h1>
      <p>
        Three replicas execute every post, in one order. Post, kill a replica, post again, and then revive it.
      </p>
      <form
        onChange={() => setRefusal("")}
        onSubmit={(event) => {
          event.preventDefault();
          post();
        }}
      >
        <label>
          You are <input value={user} size={12} onChange={({ target }) => setUser(target.value)} />
        </label>
        <input
          name="text"
          value={draft}
          onChange={({ target }) => setDraft(target.value)}
          placeholder="What is new?"
          autoComplete="off"
          maxLength={280}
        />
        <button disabled={draft === ""}>Post</button>
        <button type="button" onClick={postAtOnce}>
          Five users post at once
        </button>
      </form>
      <p role="alert">{refusal || (problem && `Cannot read the timeline. ${problem}`)}</p>
      {waiting.length > 0 && (
        <section aria-label="Waiting">
          {waiting.map(({ id, user: author, text }) => (
            <p key={id}>
              <b>{author}</b> {text} <small>Posting…</small>
            </p>
          ))}
          {delay !== "" && <small>The page keeps trying, and no post will appear twice. {delay}</small>}
        </section>
      )}
      <div className="columns">
        <section aria-label="Timeline">
          <h2>My timeline</h2>
          <small>Your posts, and those of the people you follow.</small>
          <Posts posts={home?.timeline ?? []} />
        </section>
        <section aria-label="People">
          <h2>People to follow</h2>
          {home?.people.length === 0 && <small>Nobody else has posted yet.</small>}
          {home?.people.map((other) => (
            <label key={other}>
              <input
                type="checkbox"
                checked={home.following.includes(other)}
                onChange={({ target }) => void send("follows", { user, other, follows: target.checked })}
              />{" "}
              {other}
            </label>
          ))}
        </section>
        <section aria-label="Followers">
          <h2>Who follows me</h2>
          <p>{home?.followers.join(", ")}</p>
          {home?.followers.length === 0 && (
            <small>Nobody yet. Take another name above, and follow {user}.</small>
          )}
        </section>
      </div>
      <h2>What each replica has stored</h2>
      <p role="status">{cluster?.verdict}</p>
      <div className="columns replicas">
        {cluster?.replicas.map(({ name, role, posts, problem: why }) => (
          <section key={name} aria-label={name} className={role}>
            <h3>
              {name}: {role}
            </h3>
            <small>
              {why !== undefined ? "Posts when last read" : "Posts"}: {posts.length}
            </small>
            {cluster.canKill && (
              <FaultButton
                key={String(role === "down")}
                isDown={role === "down"}
                act={() => send("faults", { node: name, action: role === "down" ? "restart" : "kill" })}
              />
            )}
            {role === "waiting" && <small>{why}</small>}
            <Posts posts={posts} limit={NEWEST_POSTS} />
          </section>
        ))}
      </div>
      <small>
        The sequencer is the replica that numbers the posts. Posting needs two of the three replicas.
      </small>
    </main>
  );
}

createRoot(document.querySelector("#root")!).render(<Microblog />);
