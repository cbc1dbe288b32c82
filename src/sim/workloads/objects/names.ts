/** The workloads that are applications with promises. A campaign runs them only when asked to. */
export const APPLICATIONS = {
  "replicated-objects": {
    meaning: "copies that die and catch up, and a new version: they agree, and calls count once and in order",
  },
  "replicated-deploys": {
    meaning: "copies with four releases of a class side by side: no acknowledged call changes or is lost",
  },
  "served-objects": {
    meaning: "owners that are killed, paused and drained: a call, its job and its alarm count once",
  },
  "served-deploys": {
    meaning:
      "deploys and rollbacks: no call, timer or message runs on an earlier release, and each runs once",
  },
  "object-messages": {
    meaning:
      "senders that sleep, move and are erased: messages arrive once and in order, and timers ring once",
  },
  "object-tables": {
    meaning:
      "tables under kills and deploys: rows and indexes commit with their call, and a read sees one state",
  },
  "background-work": {
    meaning:
      "generators whose owners die and drain, beside failing calls: each ends once, with its whole text",
  },
  visitors: {
    meaning:
      "pages whose logins, rights, lines and servers change: each gets only its own, and its calls count once",
  },
  "named-views": {
    meaning:
      "pages with lists of rows that come and go: each view shows one committed state, and never an older one",
  },
  subscribers: {
    meaning: "Redis, HTTP and typed subscribers: each hears every message in order, or is told",
  },
} as const;

export type ApplicationName = keyof typeof APPLICATIONS;

export const APPLICATION_NAMES = Object.keys(APPLICATIONS) as readonly ApplicationName[];

/** `subscribers` needs the server's endpoints. */
export const OBJECT_APPLICATION_NAMES = APPLICATION_NAMES.filter((name) => name !== "subscribers");

export const isApplicationName = (name: string): name is ApplicationName => Object.hasOwn(APPLICATIONS, name);
