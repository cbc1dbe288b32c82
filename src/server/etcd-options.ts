/** Options for etcd that do not fit together. */
import { isLoopback } from "./notation.ts";
import type { Contradiction, ServerOptions } from "./options.ts";

const PAIRS = [
  ["cert", "key"],
  ["user", "passwordFile"],
] as const;

export function* etcdContradictions({ etcd, insecure }: ServerOptions): Iterable<Contradiction> {
  for (const [one, other] of PAIRS)
    if ((etcd[one] === null) !== (etcd[other] === null))
      yield {
        options: [`etcd.${one}`, `etcd.${other}`],
        problem: `only one of etcd.${one} and etcd.${other} is given`,
        advice: "give both or neither",
      };
  const plain = etcd.endpoints.filter((url) => url.startsWith("http:"));
  if (plain.length > 0 && (etcd.ca ?? etcd.cert) !== null)
    yield {
      options: ["etcd.endpoints", "etcd.ca", "etcd.cert"],
      problem: `there are certificates for etcd, and ${plain[0]} would not use them`,
      advice: "write the endpoints with https://",
    };
  const remote = plain.find((url) => !isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, "")));
  if (remote !== undefined && !insecure)
    yield {
      options: ["etcd.endpoints", "insecure"],
      problem: `data and passwords would travel to ${remote} unencrypted`,
      advice: "use https://, or set insecure: true (--insecure) if the network itself is protected",
    };
}
