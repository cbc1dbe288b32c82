/** Compares the authorities that running nodes have loaded with those of a directory. */
import type { NodeInfo } from "../../../api/status.ts";
import { fingerprintsIn } from "../../../server/security/authorities.ts";
import { whyUnreachable } from "../../shared/remote/endpoint-probe.ts";
import { fetchMetrics } from "../../shared/remote/http-client.ts";
import { authorityIn, trustedIn } from "./directory.ts";
import { nextStep } from "./rotation.ts";

interface Authorities {
  /** Sorted fingerprints. */
  readonly trusted: readonly string[];
  /** The one that issued the node's certificate. */
  readonly issuer: string | undefined;
}

export function authoritiesOf(metrics: string): Authorities {
  const samples = [...metrics.matchAll(/^kvorum_certificate_authority\{fingerprint="(.+)"\} ([01])$/gm)];
  return {
    trusted: samples.map(([, fingerprint]) => fingerprint!).toSorted(),
    issuer: samples.find((sample) => sample[2] === "1")?.[1],
  };
}

/** Null if every node is known to use the directory's authorities. */
export async function whyNotDeployed(directory: string, nodes: readonly NodeInfo[]): Promise<string | null> {
  const wanted = fingerprintsIn(trustedIn(directory));
  const signer = nextStep(directory) === "finish" ? authorityIn(directory).certificate.fingerprint256 : null;
  const compare = (metrics: string): string | null => {
    const { trusted, issuer } = authoritiesOf(metrics);
    if (trusted.length === 0) return "reports no authorities: it has no TLS";
    if (wanted.some((each) => !trusted.includes(each)))
      return "does not trust the new authority yet (ca.crt)";
    if (trusted.some((each) => !wanted.includes(each))) return "still trusts another authority (ca.crt)";
    return signer === null || issuer === signer ? null : "still has its old certificate (node.crt, node.key)";
  };
  const found = await Promise.all(
    nodes.map(async ({ name, http }) => {
      const why = await fetchMetrics(http).then(
        compare,
        (error: unknown) => `cannot be asked (${whyUnreachable(error)})`,
      );
      return why === null ? [] : [`${name} ${why}`];
    }),
  );
  return found.flat().join("; ") || null;
}
