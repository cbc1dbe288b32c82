/** The settings of a proxy. Each is a flag of `kvorum proxy`, and docs/guides/proxy.md explains them. */
import { DEFAULT_TTL_MS } from "../../../api/types/directory/limits.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Address } from "../../../core/world.ts";
import { DEFAULT_RELEASE_AFTER } from "../../../node/catalog/quarantine/cases.ts";
import type { KeySource } from "./keys.ts";

export interface Backend {
  readonly url: string;
  readonly name: string;
  readonly weight?: number | undefined;
  readonly zone?: string | undefined;
}

export const DEFAULT_TIMES = {
  wait: 15_000,
  connectTimeout: 2000,
  timeout: 60_000,
  clientTimeout: 75_000,
  streamTimeout: 3_600_000,
  keepAlive: 1000,
  stopTimeout: 10_000,
  ttl: DEFAULT_TTL_MS,
  stallAfter: 3000,
  releaseAfter: DEFAULT_RELEASE_AFTER,
};

export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface ProxyOptions extends Readonly<Record<keyof typeof DEFAULT_TIMES, Millis>> {
  readonly listen: Address;
  readonly admin?: Address | undefined;
  readonly key: readonly KeySource[];
  readonly requireKey?: boolean;
  /** Without the cluster, healthy backends are used beyond their leases. */
  readonly keepRoutes?: boolean;
  /** If a source of keys is a cookie, a client without a key gets one that names its server. */
  readonly stickyCookie: boolean;
  readonly backend: readonly Backend[];
  readonly health?: string;
  readonly forgetAfter?: Millis;
  readonly trustForwarded?: boolean;
  readonly tls: Certificate | null;
  /** PEM. */
  readonly ca: string | undefined;
  readonly quarantine: boolean;
  readonly maxConnections: number;
  /** Bytes of a request's body that are kept, to identify it and to send it again. */
  readonly buffer: number;
}
