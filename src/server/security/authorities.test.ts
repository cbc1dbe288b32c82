import { expect, test } from "vitest";
import { issueAuthority, issueCertificate, type Issued } from "../../cli/admin/certs/certificate.ts";
import { endsOf } from "./authorities.ts";

const DAY = 86_400_000;
const from = new Date("2030-01-01");

const signedBy = (authority: Issued, days: number): Promise<Issued> =>
  issueCertificate("test", ["localhost"], authority, { from, days });

test.each([
  [5, 900],
  [900, 5],
])("a root of %i days and an intermediate of %i days end with the earlier", async (rootDays, days) => {
  const root = await issueAuthority("test", { from, days: rootDays });
  const intermediate = await signedBy(root, days);
  const unrelated = await issueAuthority("other", { from, days: 1 });
  const ca = unrelated.cert + intermediate.cert + root.cert;
  expect(endsOf({ cert: (await signedBy(intermediate, 400)).cert, ca })).toEqual({
    cert: from.getTime() + 400 * DAY,
    ca: from.getTime() + 5 * DAY,
    lifetime: 400 * DAY,
  });
});
