import { FleetError } from "@/src/base/errors.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { publicStatus } from "@/src/features/stacks/status/public_status.model.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { orDidYouMean } from "../nearest.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { screenWidth, showLines } from "../show.ts";
import { statusScreen } from "./screen.ts";
import { parseHostPort } from "@/src/base/addresses.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { namesText, stepText } from "@/src/model/app_words.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { START_WITHOUT_LEADER } from "@/src/model/cluster/tolerance.ts";

const MAX_NAMED_APPS = 12;

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(
      command.argument("[app...]", "Only these stacks or services, with each of their machines"),
    )
      .flag("--json", "The same as --format json")
      .addHelpText(
        "after",
        "\nShows each app's state, machine, address and last backup, and what happens to it\n" +
          "if that machine dies. NO_COLOR turns the colours off.",
      )
      .examples("fleet status", "fleet status shop", "fleet status --json"),
  async run(context, names, flags) {
    const status = withOnly(names, await fetchStatus(context));
    if (flags.json || flags.format === "json") return printJson(context, publicStatus(status));
    const { env } = context;
    const options = { width: screenWidth(env), isDetailed: names.length > 0 };
    showLines(env, statusScreen(status, options));
  },
});

async function fetchStatus({ client }: VerbContext): Promise<ClusterStatus> {
  try {
    return await client.get<ClusterStatus>("/fleet/status");
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw await explainWithoutManager(client) ?? error;
  }
}

/** @throws FleetError not-found */
function withOnly(names: readonly string[], status: ClusterStatus): ClusterStatus {
  if (names.length === 0) return status;
  const known = status.Apps.map(({ Name }) => Name);
  for (const name of names.filter((name) => !known.includes(name))) {
    const text = status.TakenDown.includes(name)
      ? `${name} is taken down: fleet up in its folder starts it again`
      : `no such app: ${name}${orDidYouMean(name, known, "fleet status")}`;
    throw new FleetError("not-found", text);
  }
  const Apps = status.Apps.filter(({ Name }) => names.includes(Name));
  return { ...status, Apps, TakenDown: [], JustTakenDown: [] };
}

interface Container {
  readonly Labels?: Readonly<Record<string, string>>;
}

/** The error for a worker, with its apps and its managers. Undefined on any other node. */
async function explainWithoutManager(client: ApiClient): Promise<FleetError | undefined> {
  const { Swarm, Name = "this machine" } = await client.get<ApiInfo>("/info");
  if (Swarm?.ControlAvailable || !["active", "pending"].includes(Swarm?.LocalNodeState ?? "")) {
    return undefined;
  }
  const hosts = (Swarm?.RemoteManagers ?? []).map(({ Addr }) => parseHostPort(Addr, 0).host);
  const where = hosts.length > 0 ? `, at ${hosts.join(" or ")}` : "";
  const apps = appsText(await client.get<Container[]>("/containers/json"));
  const intro =
    `${Name} is a worker and runs ${apps}: for all apps, run fleet status on a manager${where}`;
  return new FleetError("unavailable", [intro, ...await stoppedLines(client)].join("\n"));
}

/** Says which tasks wait for a manager, and why. Not every account may ask for that. */
async function stoppedLines(client: ApiClient): Promise<string[]> {
  const health = await callMachine(client, undefined, MACHINE_CALLS.health, {})
    .catch(() => undefined);
  if (!health?.Waiting?.length) return [];
  const lines = [...Map.groupBy(health.Waiting, ({ Reason }) => Reason)]
    .map(([reason, tasks]) =>
      `Not running: ${namesText(tasks.map(({ Name }) => Name))}; ${reason}`
    );
  return [...lines, stepText(START_WITHOUT_LEADER)];
}

function appsText(containers: readonly Container[]): string {
  const names = containers.flatMap(({ Labels = {} }) =>
    Labels["com.docker.stack.namespace"] ?? Labels["com.docker.swarm.service.name"] ?? []
  );
  const apps = [...new Set(names)].sort();
  if (apps.length === 0) return "no app";
  return apps.length > MAX_NAMED_APPS ? `${apps.length} apps` : apps.join(", ");
}
