/** The part of `/metrics` that is about TLS. */
import { X509Certificate } from "node:crypto";
import { Gauge, type Registry } from "prom-client";
import type { TlsIdentity } from "../../io/transport/tls-sockets.ts";

export function certificateMetrics(registry: Registry, tls: TlsIdentity): void {
  registry.registerMetric(
    new Gauge({
      name: "kvorum_certificate_expiry_timestamp_seconds",
      help: "When the first certificate in tls.cert or tls.ca expires. Nodes cannot connect to each other after that.",
      labelNames: ["file"],
      registers: [],
      collect() {
        for (const file of ["cert", "ca"] as const)
          this.set({ file }, Date.parse(new X509Certificate(String(tls.options[file])).validTo) / 1000);
      },
    }),
  );
}
