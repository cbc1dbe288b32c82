/** What to do when the address that a node joins through does not answer as a member. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /not trusted here|does not trust/,
    "Run `kvorum certs issue` where the cluster's authority is kept, and copy all three files here",
  ],
  [/speak TLS/, "Either all nodes have the tls options, or none"],
  [
    /TLS on one side|was reset/,
    "Check that this is a peer port and, if the cluster has TLS, that --tls-cert, --tls-key and --tls-ca come from its authority. A cluster with users and without TLS admits no node",
  ],
  [/expired|not valid yet/, "Set the clock, or renew the certificate with `kvorum certs issue`"],
];

const CHECK_ADDRESS = "Check that a member runs there: `kvorum node list` shows the addresses under PEERS";

export const withJoinAdvice = (failure: string): string =>
  `${failure}. ${ADVICE.find(([pattern]) => pattern.test(failure))?.[1] ?? CHECK_ADDRESS}`;
