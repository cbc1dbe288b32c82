/** The whole cluster through any one node: its state, its problems, and what happened lately. */
import type { FastifyInstance } from "fastify";
import type { KvorumNode } from "../../../node/api.ts";
import type { Access } from "../../security/access.ts";
import type { Authentication } from "../access/authentication.ts";
import { surveyWaiting } from "../data/objects/waiting-survey.ts";
import { type Topic, topic } from "../live/hub.ts";
import { ClusterObserver } from "./observer.ts";
import { overviewOf, visibleEvents } from "./overview.ts";

const EVERY_MS = 1000;

/** While a reading is reused, so is its JSON. */
function reusingTopic<T>(read: () => Promise<T>, visible: (value: T, access: Access) => unknown): Topic {
  const snapshots = new WeakMap<object, ReturnType<Topic["snapshot"]>>();
  return {
    every: EVERY_MS,
    snapshot(name) {
      const reading = read();
      if (!snapshots.has(reading))
        snapshots.set(reading, topic({ every: EVERY_MS, read: () => reading, visible }).snapshot(name));
      return snapshots.get(reading)!;
    },
  };
}

/** Returns the same as topics of `/v1/live`. */
export function serveCluster(
  app: FastifyInstance,
  node: KvorumNode,
  authentication: Authentication,
): Readonly<Record<string, Topic>> {
  const observer = new ClusterObserver(node, () => surveyWaiting(node));
  app.addHook("onReady", async () => observer.start());
  app.addHook("onClose", async () => observer.stop());
  app.get("/v1/cluster", async (request) =>
    overviewOf(await observer.reports(), authentication.accessOf(request)),
  );
  app.get("/v1/cluster/problems", async (request) => {
    const { health, summary, problems } = overviewOf(
      await observer.reports(),
      authentication.accessOf(request),
    );
    return { health, summary, problems };
  });
  app.get("/v1/cluster/events", async (request) =>
    visibleEvents(await observer.events(), authentication.accessOf(request)),
  );
  return {
    cluster: reusingTopic(() => observer.liveReports(), overviewOf),
    events: reusingTopic(() => observer.liveEvents(), visibleEvents),
  };
}
