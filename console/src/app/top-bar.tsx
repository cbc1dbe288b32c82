/** The top bar: the cluster's name, whether writes are allowed, and whether the node answers. */
import type { ReactNode } from "react";
import { allowWrites, couldWrite, forgetLogin, useSession } from "../api/index.ts";
import { Button, formatTime, Notice, notify, unlock, usePlace } from "../ui/index.ts";
import logo from "./logo.svg";

export function TopBar(): ReactNode {
  const session = useSession();
  const { name, node, writes, needsLogin } = session;
  const allowed = writes === "allowed" && couldWrite(session);
  return (
    <div className="top-bar">
      <img src={logo} alt="Kvorum" width={24} height={24} />
      <p className="top-bar-name" title={name}>
        <strong>{name}</strong> {!needsLogin && <span>via {node}</span>}
      </p>
      {!needsLogin && (
        <span className="top-bar-mode" aria-live="polite" data-allowed={allowed}>
          {allowed ? "Writes allowed" : "Read-only"}
        </span>
      )}
      {couldWrite(session) && (
        <Button small onPress={() => (allowed ? allowWrites(false) : unlock(session)).catch(notify)}>
          {allowed ? "Lock" : "Unlock"}
        </Button>
      )}
    </div>
  );
}

const MAX_LINKS = 4;

export function Unreachable({ sinceMs }: { readonly sinceMs: number }): ReactNode {
  const { node, others } = useSession();
  // The links point to the current page at other nodes, so they must update on navigation.
  usePlace();
  // A logout at another host cannot end this login, so following a link does.
  const links = others.slice(0, MAX_LINKS).map(({ name, url }) => (
    <a key={name} className="button small" href={url + location.hash} onClick={forgetLogin}>
      Continue at {name}
    </a>
  ));
  return (
    <Notice tone="bad" title={`${node || "This node"} does not answer.`} actions={links}>
      It serves this page, which shows the state at {formatTime(sinceMs)} and resumes when the node is back.
    </Notice>
  );
}
