/** `kvorum certs rotate` and `kvorum certs check`. */
import { join } from "node:path";
import type { Command } from "commander";
import { certificatesIn } from "../../../server/security/authorities.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { addHelp, command, URL_OPTION, type UrlFlag } from "../../shared/help.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { typedPath } from "../../shared/input/text-file.ts";
import { poll } from "../../shared/progress/poll.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { notJoined } from "../../shared/remote/http-client.ts";
import { okLine } from "../../shared/text/output.ts";
import { whyNotDeployed } from "./deployed.ts";
import { DIRECTORY_OPTION, trustedIn } from "./directory.ts";
import { nextStep, type Step, STEPS, takeStep } from "./rotation.ts";

interface Flags extends UrlFlag {
  readonly directory: string;
  readonly timeout: string;
  readonly force?: true;
}

const OUTCOMES: Readonly<Record<Step, string>> = {
  trust: "ca.crt holds the old authority and a new one",
  switch: "each node has a new key, and a certificate of the new authority",
  finish: "ca.crt holds only the new authority",
};

export function defineRotation(certs: Command, context: CliContext): void {
  const define = (name: string): Command =>
    command(certs, name)
      .option(...DIRECTORY_OPTION)
      .option("--timeout <duration>", "how long to wait for the nodes to load their files", "15s")
      .option(...URL_OPTION);
  const rotation = define("rotate <step>")
    .description(
      "Replace the certificate authority of a running cluster, in the steps trust, switch and finish.",
    )
    .option("--force", "do not ask the nodes whether they have the files of the step before")
    .action((step: string, flags: Flags) => rotate(step, flags, context));
  addHelp(
    rotation,
    STEPS.map((step) => [`kvorum certs rotate ${step}`, OUTCOMES[step]]),
    "After each step, copy the files to the nodes and clients. Nodes load them without a restart.",
  );
  const check = define("check")
    .description("Check that every node uses the authorities of the directory, and no others.")
    .action(async (flags: Flags) => {
      const directory = typedPath(flags.directory);
      const next = nextStep(directory);
      await untilDeployed(flags, "", context);
      const state =
        certificatesIn(trustedIn(directory)).length === 1
          ? "trusts only this authority"
          : `is ready for \`kvorum certs rotate ${next}\``;
      context.stdout.write(okLine(context.style, `every node ${state}`));
    });
  addHelp(check, [["kvorum certs check --ca kvorum-certs/ca.crt", "after the last step of a rotation"]]);
}

async function rotate(asked: string, flags: Flags, context: CliContext): Promise<void> {
  if (!STEPS.some((step) => step === asked))
    throw usage(`"${asked}" is not a step`, `The steps are ${STEPS.join(", ")}.`);
  const directory = typedPath(flags.directory);
  const step = nextStep(directory);
  if (asked !== step)
    throw new CliError(
      step === "trust"
        ? `no rotation is under way in ${directory}`
        : `the next step in ${directory} is ${step}`,
      `Nothing was changed. ${step === "trust" ? "Begin one" : "Copy the files, and go on"} with \`kvorum certs rotate ${step}\`.`,
    );
  if (step !== "trust" && flags.force !== true)
    await untilDeployed(
      flags,
      " If a node is down, pass --force, and give it the latest files before it starts.",
      context,
    );
  await takeStep(directory, step);
  const kept = step === "finish" ? certificatesIn(trustedIn(directory)).slice(1) : [];
  const names = kept.map(({ subject }) => subject.replaceAll("\n", " ")).join("; ");
  const outcome =
    kept.length === 0 ? OUTCOMES[step] : `ca.crt holds the new authority, and still these others: ${names}`;
  const clients = step === "switch" ? "" : `, and ${join(directory, "ca.crt")} to every client`;
  const next = step === "finish" ? "check" : `rotate ${nextStep(directory)}`;
  context.stdout.write(
    `${okLine(context.style, outcome)}\nCopy each node's directory to its machine${clients}.\nThen run \`kvorum certs ${next}\`.\n`,
  );
}

async function untilDeployed(flags: Flags, moreAdvice: string, context: CliContext): Promise<void> {
  const directory = typedPath(flags.directory);
  const timeoutMs = durationOf("--timeout", flags.timeout, 0)!;
  const { status } = await reachCurrent(flags.url, context);
  if (status.nodes.length === 0) throw new CliError(notJoined(status).message, "Name a member with --url.");
  const blocker = await withProgress(context, (progress) =>
    poll(
      () => whyNotDeployed(directory, status.nodes),
      timeoutMs,
      (found) => progress.update(found),
    ),
  );
  if (blocker === null) return;
  throw new CliError(
    blocker,
    `Copy each node's directory from ${directory} to its machine, and repeat this. A node that refuses its files logs why.${moreAdvice}`,
  );
}
