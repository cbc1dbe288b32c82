/** Text formatting for the playground. */
import type {
  LinkView,
  MessageView,
  NodeView,
  OperationView,
  ReplicaView,
} from "../../../src/sim/playground/frame.ts";
import { PlaygroundError } from "../../../src/sim/playground/history.ts";

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`;

export function shorten(text: string, length: number): string {
  const letters = [...text];
  return letters.length > length ? `${letters.slice(0, length - 1).join("")}…` : text;
}

export const roleOf = ({ role, epoch }: ReplicaView): string =>
  epoch === null ? role : `${role} · ${epoch.name} ${epoch.number}`;

export function statusOf({ state, replicas }: NodeView): string {
  if (state !== "up") return state;
  if (replicas.length === 0) return "no replica";
  if (replicas.length === 1) return roleOf(replicas[0]!);
  const led = replicas.filter(({ leads }) => leads).length;
  return `${replicas.length} shards${led === 0 ? "" : ` · leads ${led}`}`;
}

export const valuesOf = ({ replicas }: NodeView): string =>
  replicas
    .flatMap(({ values }) => values)
    .flatMap(({ key, value }) => (value === null ? [] : `${key}=${value}`))
    .join(" ");

export function faultOf(link: LinkView | undefined): string {
  if (link === undefined) return "healthy";
  if (link.cut) return "cut";
  const faults = [
    link.delay > 0 && `+${link.delay} ms`,
    link.loss > 0 && `${Math.round(link.loss * 100)}% loss`,
  ];
  return faults.filter(Boolean).join(", ");
}

export const describeMessage = ({ from, to, label }: MessageView): string => `${from} → ${to}: ${label}`;

export function outcomeOf({ state, result }: OperationView): string {
  if (state === "pending") return "waiting";
  return state === "ok" ? (result ?? "") : state;
}

/** One of six colours, for nodes and terms. */
export const hue = (number: number): string => `hue-${number % 6}`;
export const nodeHue = (name: string): string => hue(Number(name.slice(1)));

export const classes = (...names: readonly (string | false)[]): string => names.filter(Boolean).join(" ");

/** A sentence for the visitor. Anything but a refusal is a bug, and also goes to the browser's console. */
export function explain(error: unknown): string {
  if (error instanceof PlaygroundError) return error.message;
  reportError(error);
  return `The simulation failed: ${String(error)}. Please report it with this page's address.`;
}
