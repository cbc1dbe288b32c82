import * as fc from "fast-check";
import { test } from "vitest";
import { tries } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { both, command, listOf, orElse, word } from "./commands.testkit.ts";
import { compareFamily } from "./family.testkit.ts";

const option = orElse(
  word("BCAST", "optin", "OPTOUT", "NOLOOP"),
  word("bcast", "OPTIN", "PREFIX"),
  both(word("PREFIX"), word("x", "xy", "z")),
);

const compare = compareFamily("tracking that is off", {
  sequences: 1,
  commands: command(
    "CLIENT",
    word("TRACKING"),
    word("OFF"),
    orElse(option, both(word("REDIRECT"), word("x", "999999"))),
  ),
  state: () => [],
});

// Invalidations come at other moments than Redis': test/cluster/tracking.test.ts has those.
test.skipIf(lacks("redis-server")).each(["2", "3"])("settings of tracking in RESP%s", (version) => {
  const commands = fc.oneof(
    command("CLIENT", word("TRACKING"), word("ON", "on", "OFF"), listOf(option, 0, 3)),
    command("CLIENT", word("CACHING"), word("YES", "no", "x")),
    command("CLIENT", word("GETREDIR", "TRACKINGINFO")),
    command("PING"),
  );
  return fc.assert(
    fc.property(fc.array(commands, { maxLength: 80, size: "max" }), (all) => compare(all, version)),
    { ...tries(30), seed: 1 },
  );
});
