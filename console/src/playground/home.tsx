/** The playground's start page, which lists the lessons. */
import type { ReactNode } from "react";
import { type OwnReplication, REPLICATIONS } from "../../../src/core/replication/replications.ts";
import { CHAPTERS, LESSONS } from "../../../src/sim/playground/lessons/lessons.ts";
import { chapterOf } from "./chapters.ts";
import { Prose } from "./controls.tsx";
import { freePlayLink, lessonLink } from "./route.ts";

const PROTOCOLS: Record<OwnReplication, string> = {
  raft: "An elected leader and a majority",
  primary: "A primary and its backups",
  chain: "Writes pass from head to tail",
  active: "Totally ordered multicast",
  gossip: "Rumors and anti-entropy",
  quorum: "Write to W, read from R",
  paxos: "Consensus per key, no leader",
};

export const Home = (): ReactNode => (
  <div className="home">
    <h1>Break a cluster, and watch it cope</h1>
    <p className="lead">
      Real Kvorum nodes run in this page, on a simulated network and clock. Crash one, cut a link, drop a
      message, then step back in time to see why it went as it did.
    </p>
    <h2>Free play</h2>
    <ul className="cards protocols">
      {REPLICATIONS.map((protocol) => (
        <li key={protocol}>
          <a href={freePlayLink({ protocol, nodes: 5, seed: 1 })}>
            <strong>{protocol}</strong> <small>{PROTOCOLS[protocol]}</small>
          </a>
        </li>
      ))}
    </ul>
    <h2>Lessons</h2>
    <ol className="cards">
      {LESSONS.map(({ id, title, question }) => (
        <li key={id}>
          <a href={lessonLink(id)}>
            <small>
              {CHAPTERS.indexOf(chapterOf(id)) + 1} · {chapterOf(id).title}
            </small>{" "}
            <strong>{title}</strong>{" "}
            <span>
              <Prose text={question} />
            </span>
          </a>
        </li>
      ))}
    </ol>
  </div>
);
