/** `kvorum doctor --report`: gathers what it can, and notes what it could not. */
import { diagnose } from "../../../../node/report/diagnosis.ts";
import { usableCores } from "../../../../io/world/platform/control-groups.ts";
import { systemMemory } from "../../../../io/world/process-memory.ts";
import type { CliContext } from "../../../shared/context.ts";
import { messageOf } from "../../../shared/failure.ts";
import { writeNewFile } from "../../../shared/new-file.ts";
import { clusterView } from "../../../shared/remote/cluster-status.ts";
import { fetchMetrics, lookUp } from "../../../shared/remote/http-client.ts";
import { jsonText, okLine, warningLine } from "../../../shared/text/output.ts";
import { printable } from "../../../shared/text/printable.ts";
import { checkCluster } from "../cluster-checks.ts";
import type { DirectoryReport } from "../directory-checks.ts";
import {
  allowedDirectory,
  allowedEvents,
  allowedFindings,
  allowedMetrics,
  allowedStatus,
} from "./allowed.ts";

/** All that the file keeps of the message of a failure. */
const CAUSES = [
  "connection refused",
  "connection lost",
  "no answer in time",
  "unknown host",
  "certificate",
  "TLS",
  "password",
];

/** `urls` is null if only directories are examined. */
export async function writeReport(
  file: string,
  urls: readonly string[] | null,
  directories: readonly DirectoryReport[],
  context: CliContext,
): Promise<void> {
  const { platform, arch, version: runtime } = process;
  const report = {
    format: 1,
    madeAt: new Date().toISOString(),
    madeBy: {
      version: context.version,
      runtime,
      platform,
      arch,
      cores: usableCores(),
      memoryBytes: systemMemory(),
    },
    cluster: urls && (await ofCluster(urls, context).catch(missing("the cluster", context))),
    directories: directories.map(allowedDirectory),
  };
  await writeNewFile(file, [jsonText(report)]);
  context.stdout.write(
    okLine(context.style, `wrote ${file}, without keys, values, names, addresses or secrets`),
  );
  if (directories.length === 0)
    context.stdout.write(
      "For a node that does not start, run `kvorum doctor DIRECTORY --report FILE` on its machine.\n",
    );
}

async function ofCluster(urls: readonly string[], context: CliContext): Promise<object> {
  const view = await clusterView(urls);
  const [further, events, nodes] = await Promise.all([
    checkCluster(view),
    lookUp(view.askedUrl, "/v1/cluster/events").then(allowedEvents, missing("the events", context)),
    Promise.all(
      view.nodes.map(async ({ info: { id, name, http }, status, problem }) => {
        if (status === null) return { id, ...missing(name, context)(problem) };
        const metrics = await fetchMetrics(http).then(
          allowedMetrics,
          missing(`the metrics of ${name}`, context),
        );
        return { id, status: allowedStatus(status), metrics };
      }),
    ),
  ]);
  const { health, problems } = diagnose(view, { further });
  return {
    health,
    tls: view.askedUrl.startsWith("https:"),
    findings: allowedFindings(problems),
    nodes,
    events,
  };
}

const missing =
  (what: string, { stderr }: CliContext) =>
  (error: unknown): { readonly missing: string } => {
    const message = messageOf(error);
    stderr.write(warningLine(printable(`the report lacks ${what}: ${message}`)));
    return { missing: CAUSES.find((cause) => message.includes(cause)) ?? "other" };
  };
