import { createPrivateKey } from "node:crypto";
import { expect, test } from "vitest";
import { issueAuthority, issueCertificate, type Issued } from "../../cli/admin/certs/certificate.ts";
import { endsOf } from "./authorities.ts";

const DAY = 86_400_000;
const from = new Date("2030-01-01");

const signedBy = ({ key }: Issued, days: number): Issued =>
  issueCertificate("test", ["localhost"], { name: "test", key: createPrivateKey(key) }, { from, days });

test.each([
  [5, 900],
  [900, 5],
])("a root of %i days and an intermediate of %i days end with the earlier", (rootDays, days) => {
  const root = issueAuthority("test", { from, days: rootDays });
  const intermediate = signedBy(root, days);
  const unrelated = issueAuthority("other", { from, days: 1 });
  const ca = unrelated.cert + intermediate.cert + root.cert;
  expect(endsOf({ cert: signedBy(intermediate, 400).cert, ca })).toEqual({
    cert: from.getTime() + 400 * DAY,
    ca: from.getTime() + 5 * DAY,
    lifetime: 400 * DAY,
  });
});
