import type {
  ApiConfig,
  ApiNetwork,
  ApiSecret,
  ApiService,
  ApiTask,
} from "@/src/client/api_types.ts";
import { parseDuration } from "@/src/base/duration.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { isKeptConfig } from "@/src/model/stacks/stack_version.ts";
import { ApiError, ConnectError, ignoreMissing } from "@/src/client/client.ts";
import { confirm } from "../confirm.ts";
import { EXIT, InterruptedError } from "../exit_codes.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { interruptible } from "../interruptible.ts";
import { errorLine, warnOfFailure } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { dependencyGroups } from "@/src/model/services/dependencies.ts";
import { followJob } from "../jobs/follow.ts";
import { removeServices } from "../project/remove_services.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { printableLine } from "@/src/base/printable.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import {
  checkNoVolumeIsLeft,
  printRemovals,
  tellLeftData,
  usedData,
  volumeNames,
} from "./left_data.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { managersStack } from "./stack_details.ts";
import { volumesOfFile } from "../project/file_volumes.ts";
import { AGAIN, poll } from "../poll.ts";
import { isClone } from "@/src/features/stacks/records/is_clone.client.ts";
import type { CloneStatus } from "@/src/features/clones/records/model/clone_api.ts";

const POLL_MS = 300;
const DEFAULT_TIMEOUT_NS = 120 * 1e9;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack...>", "Names")
      .flag("-d, --detach", "Do not wait until tasks and networks are gone")
      .value("--timeout <duration>", "Time to wait (default 2m)", parseDuration)
      .flag(
        "-v, --volumes",
        "Also delete the named and anonymous volumes on all nodes, except external ones",
      )
      .flag("-y, --yes", "Do not ask before data or the only copy of a file is deleted")
      .addHelpText(
        "after",
        "\nRemoves the services, networks, secrets, configs and history, and names the data\n" +
          "that stays. Folders and backups stay, also with --volumes. Only a clone then goes\n" +
          "with its copies of folders.",
      )
      .examples("fleet stack rm shop", "fleet stack rm --volumes shop"),
  async run(context, stacks, flags) {
    const { client } = context;
    if (flags.volumes && flags.detach) {
      throw new FleetError(
        "invalid",
        "--volumes must wait until the tasks have ended: leave out --detach",
      );
    }
    if (!flags.yes) await confirmLosses(context, stacks, flags.volumes);
    const timeoutMs = (flags.timeout ?? DEFAULT_TIMEOUT_NS) / 1e6;
    const removed: string[] = [];
    for (const stack of stacks) {
      // The ordinary removal reports a stack that cannot be read.
      if (flags.volumes && await isClone(client, stack).catch(() => false)) {
        if (await removeClone(context, stack, timeoutMs)) removed.push(stack);
        continue;
      }
      if (flags.volumes) {
        if (!await deleteVolumes(context, stack, timeoutMs)) continue;
      } else if (!flags.detach) await maybeTakeDown(context, stack, timeoutMs);
      if (await removeStack(context, stack, flags.volumes)) removed.push(stack);
    }
    if (!flags.detach) {
      for (const stack of removed) {
        if (!await waitUntilGone(context, stack, timeoutMs)) break;
      }
    }
    for (const stack of removed) await tellWhatStays(context, stack);
    return removed.length < stacks.length ? EXIT.failed : EXIT.ok;
  },
});

async function tellWhatStays(context: VerbContext, stack: string): Promise<void> {
  const details = await context.client.get<StackDetails>(stackPath(stack)).catch(ignoreMissing);
  if (!details?.IsClone) return tellLeftData(context, stack, details?.UsedData ?? []);
  context.warn(`The data of the clone stays. To delete it: fleet stack rm --volumes ${stack}`);
}

/** Asks if the removal deletes something that exists nowhere else. @throws FleetError */
async function confirmLosses(
  { client, env }: VerbContext,
  stacks: readonly string[],
  withVolumes = false,
): Promise<void> {
  const removal = `Remove ${stacks.join(", ")} with all services, networks, secrets and configs`;
  if (withVolumes) {
    const used = await Promise.all(stacks.map((stack) => usedData(client, stack)));
    const names = volumeNames(used.flat()).join(", ");
    const data = `DELETE THE DATA in its own volumes${names && ` (it uses ${names})`}`;
    return await confirm(env, printableLine(`${removal}, and ${data}?`), false);
  }
  for (const stack of stacks) {
    // The removal itself reports a stack that cannot be read.
    const details = await managersStack(client, stack).catch(() => undefined);
    if (!details?.IsOnlyInCluster) continue;
    const fact =
      `Only the cluster has the edited compose file of ${stack} (fleet stack checkout saves it).`;
    return await confirm(env, printableLine(`${fact} ${removal}?`), false);
  }
}

/**
 * Does what `fleet down --volumes` does. Returns false after a failure: the stack's history must
 * then stay, because the next try needs its file.
 */
async function deleteVolumes(
  context: VerbContext,
  stack: string,
  timeoutMs: number,
): Promise<boolean> {
  try {
    checkStackName(stack);
    const { Versions, Services, UsedData = [] } = await managersStack(context.client, stack);
    if (Versions.length + Services.length === 0) {
      checkNoVolumeIsLeft(stack, UsedData);
      context.warn(`Nothing found in stack: ${stack}`);
      return true;
    }
    // The file in this folder may have made a volume external since the last deployment.
    const file = await volumesOfFile(context, stack, { projectName: stack });
    const request = { Volumes: true, External: file?.external ?? [] };
    const { Removals } = await removeServices(
      context,
      stack,
      request,
      followFor(context, timeoutMs),
    );
    printRemovals(context, Removals);
    if (!Removals.some(({ HasFailed }) => HasFailed)) return true;
    context.warn(`The secrets, configs and history of ${stack} stay: repeat the command.`);
  } catch (error) {
    if (error instanceof ConnectError) throw error;
    warnOfFailure(context, error);
  }
  return false;
}

const clonePath = (stack: string): string => `/fleet/stacks/${segment(stack)}/clone`;

/** Returns false if a node has not deleted the clone's data yet. The cluster keeps trying. */
async function removeClone(
  context: VerbContext,
  stack: string,
  timeoutMs: number,
): Promise<boolean> {
  const { client, print, warn } = context;
  try {
    await client.remove(clonePath(stack));
    const obstacles = await followFor(context, timeoutMs)(context, {
      title: `removal of ${stack}`,
      jobs: () => [{ Kind: "removal", Stack: stack }],
      async poll(signal) {
        const status = await client.get<CloneStatus>(clonePath(stack), { signal }).catch(
          ignoreMissing,
        );
        if (!status || status.State === "gone") return { result: [] };
        return status.Obstacles?.length ? { result: status.Obstacles } : "runs";
      },
    });
    if (obstacles.length === 0) print(`Removed the clone ${stack} with all its data`);
    for (const obstacle of obstacles) {
      warn(
        printableLine(
          `Some data of ${stack} is not deleted yet, and fleet keeps trying on ${obstacle}`,
        ),
      );
    }
    return obstacles.length === 0;
  } catch (error) {
    if (error instanceof ConnectError || error instanceof InterruptedError) throw error;
    warnOfFailure(context, error);
    return false;
  }
}

/** Follows a job until `--timeout` is over. */
function followFor({ env }: VerbContext, timeoutMs: number): typeof followJob {
  const untilMs = env.now() + timeoutMs;
  const late = new FleetError("conflict", "--timeout is over");
  return (context, job) =>
    followJob(context, {
      ...job,
      poll: (signal) => env.now() < untilMs ? job.poll(signal) : Promise.reject(late),
    });
}

/** Under Compose's rules, an app ends before its database. If that fails, the rest goes at once. */
async function maybeTakeDown(
  context: VerbContext,
  stack: string,
  timeoutMs: number,
): Promise<void> {
  const { client, warn } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const all = await client.get<ApiService[]>("/services", { query });
  if (dependencyGroups(all.filter(({ Spec }) => followsCompose(Spec.Labels))).length < 2) return;
  await removeServices(context, stack, {}, followFor(context, timeoutMs)).catch((error) => {
    if (!(error instanceof InterruptedError)) {
      return warn(withCause("Not stopped in order", error));
    }
    warn(`The secrets, configs and history of ${stack} stay: repeat the command.`);
    throw error;
  });
}

/** @param isDown whether this command has taken the stack down, so that nothing may be left */
async function removeStack(context: VerbContext, stack: string, isDown = false): Promise<boolean> {
  const { client } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [services, secrets, configs, networks] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiSecret[]>("/secrets", { query }),
    client.get<ApiConfig[]>("/configs", { query }),
    client.get<ApiNetwork[]>("/networks", { query }),
  ]);
  const named = (kind: string, objects: readonly (ApiService | ApiSecret | ApiConfig)[]) =>
    objects.map(({ ID, Spec }) => ({
      kind,
      id: ID,
      name: Spec.Name ?? ID,
      // The stack's history is removed without a message.
      isKept: isKeptConfig(Spec.Labels),
    }))
      .sort((a, b) => a.name < b.name ? -1 : 1);
  const all = [
    ...named("service", services),
    ...named("secret", secrets),
    ...named("config", configs),
    ...networks.filter(({ Scope }) => Scope === "swarm")
      .map(({ Id, Name }) => ({ kind: "network", id: Id, name: Name, isKept: false })),
  ];
  if (all.length === 0 && !isDown) context.warn(`Nothing found in stack: ${stack}`);
  let ok = true;
  for (const { kind, id, name, isKept } of all) {
    if (!isKept) context.print(`Removing ${kind} ${name}`);
    try {
      await client.remove(`/${kind}s/${segment(id)}`);
    } catch (error) {
      if (error instanceof ConnectError) throw error;
      // The object has been removed in the meantime.
      if (error instanceof ApiError && error.status === 404) continue;
      context.warn(`Failed to remove ${kind} ${name}: ${errorLine(error)}`);
      ok = false;
    }
  }
  return ok;
}

/**
 * Waits until the stack's tasks have ended and its networks are gone. Returns false if the user
 * interrupts the wait with Ctrl-C.
 * @throws FleetError timeout
 */
async function waitUntilGone(
  { client, env }: VerbContext,
  stack: string,
  timeoutMs: number,
): Promise<boolean> {
  const query = { filters: filtersText([], stackFilter(stack)) };
  const until = env.now() + timeoutMs;
  return await interruptible(env, (signal) =>
    poll(env, { everyMs: POLL_MS, signal }, async () => {
      const [tasks, networks] = await Promise.all([
        client.get<ApiTask[]>("/tasks", { query, signal }),
        client.get<ApiNetwork[]>("/networks", { query, signal }),
      ]);
      const live = tasks.filter((task) => !isTerminal(task.Status.State));
      const left = networks.filter(({ Scope }) => Scope === "swarm");
      if (live.length === 0 && left.length === 0) return true;
      if (env.now() >= until) {
        const what = [
          ...live.map((task) => `task ${task.ID} (${task.Status.State})`),
          ...left.map(({ Name }) => `network ${Name}`),
        ];
        throw new FleetError("timeout", `timed out waiting for the removal of ${what.join(", ")}`);
      }
      return AGAIN;
    })) ?? false;
}
