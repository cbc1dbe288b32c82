import { afterEach, expect, test } from "vitest";
import { PATIENCE_MS } from "../../../test/patience.ts";
import { parseAddress } from "../../server/notation.ts";
import { fakeProcess } from "../context.testkit.ts";
import { cleanUp, resp } from "../program.testkit.ts";
import { connectResp } from "../resp/connection.ts";
import { Link } from "./link.ts";
import { Report } from "./report.ts";

afterEach(cleanUp);

test("a command is repeated through an election, overload and a cut, but not after a refusal", async () => {
  const { address } = await resp(
    "-CLUSTERDOWN x\r\n",
    "-OVERLOADED x\r\n",
    "-UNKNOWN x\r\n",
    null,
    ":1\r\n",
    "-NOPERM x\r\n",
  );
  const report = new Report(fakeProcess().context, new AbortController().signal, false);
  const link = new Link("Kvorum", () => connectResp(parseAddress(address)!, PATIENCE_MS), report);
  expect(await link.call("DEL", "a")).toBe(1);
  await expect(link.call("DEL", "a")).rejects.toThrow("Kvorum refuses DEL: NOPERM x");
});
