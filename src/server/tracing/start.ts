/** Sets up tracing for a node. */
import type { Millis } from "../../core/replication/machine.ts";
import type { Logger } from "../../core/world.ts";
import type { Tracer } from "../../node/calls/tracer.ts";
import type { ServerOptions } from "../options/table.ts";
import { Exporter } from "./exporter.ts";
import { tracingSettings } from "./settings.ts";
import { SpanTracer } from "./tracer.ts";

const MAX_DRIFT_MS = 2;

/** `Date.now` is too coarse for spans, and `performance.now` alone misses steps of the system's clock. */
function preciseWallClock(): () => Millis {
  let origin = performance.timeOrigin;
  return () => {
    // On both sides, so that a pause between the readings is not taken for drift.
    const [before, wall, after] = [performance.now(), Date.now(), performance.now()];
    if (wall < origin + before - MAX_DRIFT_MS || wall > origin + after + MAX_DRIFT_MS) origin = wall - after;
    return origin + after;
  };
}

/** Null: the environment switches it off. */
export function startTracing(
  options: ServerOptions,
  version: string,
  log: Logger,
): { readonly tracer: Tracer; close(): Promise<void> } | null {
  const settings = tracingSettings(options, version, process.env);
  if (settings === null) {
    log.warn({}, "tracing is switched off by OTEL_SDK_DISABLED or OTEL_TRACES_EXPORTER");
    return null;
  }
  log.info({ collector: settings.url.origin, ratio: settings.ratio }, "tracing requests");
  const exporter = new Exporter(settings, log);
  return { tracer: new SpanTracer(settings, exporter, preciseWallClock()), close: () => exporter.close() };
}
