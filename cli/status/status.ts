import { FleetError } from "@/src/base/errors.ts";
import { ApiError } from "@/src/client/client.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { publicStatus } from "@/src/features/stacks/status/public_status.model.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { orDidYouMean } from "../nearest.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { screenWidth, showLines } from "../show.ts";
import { statusScreen } from "./screen.ts";
import { explainWithoutManager } from "./without_manager.ts";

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
