import { NS_PER_MS, parseDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { untilEnded } from "@/src/client/until_ended.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import {
  failoverText,
  obstacleWords,
  preparingText,
  readyText,
} from "@/src/model/stacks/standby_words.ts";
import { leavable, onChange } from "../jobs/follow.ts";
import { warnOfFailure } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[stack...]", "Names (default: the app of this folder)")
      .flag("--all", "All stacks that are deployed now")
      .flag("--off", "End the standby, and delete its copies")
      .value("--every <duration>", "Time between two copies, at least 10s (default 10s to 1m)")
      .value("--failover <duration>", "Wait this long for a lost node (default 33s; 0 for never)")
      .flag("-d, --detach", "Return at once; the preparation continues")
      .addHelpText(
        "after",
        "\nKeeps the whole app ready on another node: a copy of all its data from one moment, and its images. If the\n" +
          "app's node is lost, the app starts there, without the writes since the last copy. That is automatic with\n" +
          "three managers. The command returns when the standby is ready, or says what prevents it.",
      )
      .examples(
        "fleet stack standby shop",
        "fleet stack standby --all",
        "fleet stack standby --off shop",
      ),
  async run(context, args, { all, off, every, failover, detach }) {
    if (all && args.length > 0) throw new FleetError("invalid", "--all takes no names");
    if (off && (every ?? failover) !== undefined) {
      throw new FleetError("invalid", "--off takes neither --every nor --failover");
    }
    const body = {
      ...(off && { Off: true }),
      ...(every !== undefined && { EveryMs: durationMs(every) }),
      ...(failover !== undefined && { TakeOverMs: durationMs(failover) }),
    };
    const apps = all ? await allApps(context, { withDown: !!off }) : await named(context, args);
    // All standbys are on before the first wait, because apps that share data need each other's.
    const switched = await switchAll(context, apps, body);
    let isWell = switched.length === apps.length;
    for (const app of switched) {
      if (off) context.print(`${app} has no standby`);
      else if (detach) context.print(app);
      else if (!report(context, app, await untilSettled(context, app))) isWell = false;
    }
    return isWell ? 0 : 1;
  },
});

const durationMs = (text: string): number => Math.round(parseDuration(text) / NS_PER_MS);

async function named(context: VerbContext, args: readonly string[]): Promise<string[]> {
  if (args.length > 0) return [...new Set(args)];
  const { nameOfProject } = await import("../project/project_name.ts");
  return [await nameOfProject(context, {})];
}

/** The stacks that have services. `withDown` adds those that are down. */
async function allApps(
  { client }: VerbContext,
  { withDown }: { readonly withDown: boolean },
): Promise<string[]> {
  const services = await client.get<{ Spec: { Labels?: Record<string, string> } }[]>("/services");
  const names = services.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []);
  const known = withDown ? await client.get<{ Name: string }[]>("/fleet/stacks") : [];
  const apps = [...new Set([...names, ...known.map(({ Name }) => Name)])].sort();
  if (apps.length === 0) throw new FleetError("not-found", "no stack is deployed: run fleet up");
  return apps;
}

/** Returns the apps whose standby has changed as asked. */
async function switchAll(
  context: VerbContext,
  apps: readonly string[],
  body: object,
): Promise<string[]> {
  const switched: string[] = [];
  for (const app of apps) {
    try {
      const { Warnings } = await context.client
        .post<{ Warnings: string[] }>(`${stackPath(app)}/standby`, { body });
      for (const warning of Warnings) context.warn(`warning: ${warning}`);
      switched.push(app);
    } catch (error) {
      warnOfFailure(context, error);
    }
  }
  return switched;
}

type Settled = Exclude<StandbyState, { State: "preparing" }>;

/** Shows the progress until the standby is ready or prevented. @throws InterruptedError */
function untilSettled(context: VerbContext, app: string): Promise<Settled> {
  const show = onChange(context.print);
  const title = `standby of ${app}`;
  const poll = async (signal: AbortSignal): Promise<{ result: Settled } | "runs"> => {
    const state = await context.client.get<StandbyState>(`${stackPath(app)}/standby`, { signal });
    if (state.State !== "preparing") return { result: state };
    show(preparingText(app, state));
    return "runs";
  };
  return leavable(
    context,
    () => [
      `The ${title} gets ready in the background. To end it: fleet stack standby --off ${app}`,
    ],
    (signal) => untilEnded({ title, poll }, context.env, signal),
  );
}

/** Prints the result, and returns whether the standby is ready. */
function report({ print, warn }: VerbContext, app: string, state: Settled): boolean {
  if (state.State === "off") {
    warn(`the standby of ${app} was ended meanwhile`);
    return false;
  }
  if (state.State === "prevented") {
    warn(`The standby of ${app} is not ready:`);
    for (const reason of state.Reasons) {
      const { Sentence, WayOut } = obstacleWords(app, reason);
      warn(`  ${Sentence}: ${WayOut}`);
    }
    warn(`It gets ready by itself after that. To end it: fleet stack standby --off ${app}`);
    return false;
  }
  print(readyText(app, state));
  if (state.Failover.Kind === "only-manager") warn(`warning: ${failoverText(app, state)}`);
  else print(failoverText(app, state));
  if (state.CopyProblem !== undefined) warn(`warning: ${state.CopyProblem}`);
  return true;
}
