/**
 * KVORUM_URL and KVORUM_ADDRESS may name two ports of one cluster. If they name two clusters, each command would act
 * on the one whose variable it happens to prefer.
 */
import type { Command } from "commander";
import { CliError, EXIT, usage } from "../failure.ts";
import { type Environment, variable } from "../input/environment.ts";
import { nodeUrls, reachNode } from "./http-client.ts";
import { kindOf } from "./login.ts";
import { connectFirst, respAddresses } from "./resp-client.ts";
import { statusOver } from "./resp-connection.ts";

export async function refuseTwoClusters(command: Command, env: Environment): Promise<void> {
  const kind = kindOf(command);
  const [url, address] = [variable(env, "KVORUM_URL"), variable(env, "KVORUM_ADDRESS")];
  if (kind === undefined || url === undefined || address === undefined || url === address) return;
  if ((command.getOptionValue(kind) ?? command.getOptionValue("resp")) !== undefined) return;
  const ofUrl = async () => (await reachNode(nodeUrls(url, env))).status.cluster;
  const ofAddress = () => clusterAt(address, env);
  const own = await (kind === "url" ? ofUrl() : ofAddress()).catch(unanswered);
  // Without an answer from its own cluster, the command fails by itself, or needs none.
  if (own === undefined) return;
  const other = await (kind === "url" ? ofAddress() : ofUrl()).catch(unanswered);
  if (own === other) return;
  throw usage(
    `KVORUM_URL and KVORUM_ADDRESS ${other === undefined ? "differ, and only one of them answers" : "name different clusters"}`,
    "Unset one of them, or name the cluster with --url.",
  );
}

async function clusterAt(address: string, env: Environment): Promise<string | null> {
  const connection = await connectFirst(respAddresses(address, env));
  return (await statusOver(connection).finally(() => connection.close()))?.cluster ?? null;
}

function unanswered(error: unknown): undefined {
  if (!(error instanceof CliError && error.exitCode === EXIT.unreachable)) throw error;
}
