import { compareText } from "@/src/base/compare_text.ts";
import { readsProxyFolder } from "@/src/model/domains/proxy_folder.ts";
import type { ApiNode, ApiTask } from "@/src/client/api_types.ts";
import { interruptible } from "../interruptible.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { heldBy } from "../floating/listed.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { fetchNames } from "../tasks.ts";
import type { VerbContext } from "../verb.ts";
import { getNode } from "@/src/client/nodes.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { drainMovesOf, drainMoveText } from "@/src/features/volumes/listing/left_behind.model.ts";
import type { DrainMove } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { volumesForDrain } from "./left_data.ts";
import { type Before, tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { putNode } from "./shared.ts";
import { waitsForPerson } from "@/src/model/data/data_waits.ts";
import { AGAIN, poll } from "../poll.ts";
import { withCause } from "@/src/base/errors.ts";

/** `timeout` is in nanoseconds. */
export type WaitFlags = FlagsOf<typeof addWaitFlags>;

const MAX_ADDRESS_POLLS = 20;
const POLLING = { everyMs: 500, maxFailures: 60 };
/** The wait ends once only tasks that need a person have held it up for this long. */
const STUCK_MS = 5_000;
const NS_PER_MS = 1e6;
/** A message lists at most this many tasks by name, and gives a count of the rest. */
const MAX_NAMED = 3;
const ENDED = new Set(["complete", "shutdown", "failed", "rejected", "remove", "orphaned"]);

export function addWaitFlags<F>(
  command: FleetCommand<F>,
  what: string,
  duration: (text: string) => number,
) {
  return command.flag("--wait", what)
    .value("--timeout <duration>", "End the wait with exit code 3 after this long", duration);
}

/** Drains a node; with `wait`, waits until the node has no tasks left, and the `moved` ones run. */
export async function drainOne(
  context: VerbContext,
  reference: string,
  flags: WaitFlags,
  moved: Before = [],
): Promise<void> {
  const node = await getNode(context.client, reference);
  if (node.Spec.Availability !== "drain") {
    await putNode(context.client, node, { ...node.Spec, Availability: "drain" });
  }
  context.print(reference);
  if (flags.wait) await waitUntilDrained(context, node.ID, flags, moved);
}

/**
 * Waits until a drained node has no tasks left, and then says whether the node can be stopped.
 * Meanwhile, prints the remaining tasks and why they are still there. Ctrl-C ends the wait, not the
 * draining.
 * @param moved the tasks whose data has left the node before the drain
 * @throws NotConvergedError when the timeout has passed, or a task cannot go on without its data
 */
export async function waitUntilDrained(
  context: VerbContext,
  nodeId: string,
  flags: WaitFlags,
  moved: Before = [],
): Promise<void> {
  const { env, client, print } = context;
  const deadline = flags.timeout ? env.now() + flags.timeout / NS_PER_MS : Infinity;
  let told = "";
  let stuckSince: number | undefined;
  let leaving: ApiTask[] = [];
  const held = await interruptible(env, async (signal) => {
    const polling = { ...POLLING, signal };
    leaving = [...moved, ...await poll(env, polling, () => tasksOfLeavingApps(context, nodeId))];
    await poll(env, polling, async () => {
      const left = await leftOn(client, nodeId);
      if (left === "down" || left.length === 0) return;
      const stuck = left.find(({ isStuck }) => isStuck);
      if (stuck && !left.some(({ isStuck }) => isStuck === false)) {
        stuckSince ??= env.now();
        if (env.now() - stuckSince >= STUCK_MS) {
          throw new NotConvergedError(
            withCause(`the drain leaves ${stuck.name} waiting`, stuck.why),
          );
        }
      } else stuckSince = undefined;
      const sentence = describe(left);
      if (sentence !== told) print(sentence);
      told = sentence;
      if (env.now() >= deadline) throw new NotConvergedError(`not drained in time: ${sentence}`);
      return AGAIN;
    });
    return await addressesLeft(context, nodeId, signal);
  });
  // This node may be the leader, which the moved apps need until they have started.
  const names = leaving.flatMap(dataNames);
  if (held && !await untilRunningAgain(context, leaving, names, "the data has moved")) {
    throw new NotConvergedError("the node is drained, but not all of its apps run again");
  }
  print(held ? await lastWord(client, nodeId, held) : "Draining continues in the background.");
}

/** The tasks of the apps that the drain moves with their data. */
async function tasksOfLeavingApps(context: VerbContext, nodeId: string): Promise<ApiTask[]> {
  const apps = new Set((await movesOff(context.client, nodeId)).map(({ Stack }) => Stack));
  if (apps.size === 0) return [];
  return (await tasksBefore(context)).filter((task) => apps.has(stackOf(task)));
}

const stackOf = (task: ApiTask): string => task.Spec?.ContainerSpec?.Labels?.[STACK_LABEL] ?? "";

/** Waits for the node's floating addresses to move, and returns those that stay. */
function addressesLeft(
  context: VerbContext,
  nodeId: string,
  signal: AbortSignal,
): Promise<string[]> {
  let answers = 0;
  return poll(context.env, { ...POLLING, signal }, async () => {
    const held = await heldBy(context.client, nodeId);
    const mayMove = held.some(({ Holders, Standby }) => Holders.length + Standby.length > 1);
    if (!mayMove || answers++ >= MAX_ADDRESS_POLLS) return held.map(({ Address }) => Address);
    return AGAIN;
  });
}

/** A task or a whole app that is still on the node, and the reason. */
interface Left {
  readonly name: string;
  readonly why: string;
  /** True if the slot's next task waits for a person; undefined if the slot waits for its turn. */
  readonly isStuck: boolean | undefined;
  readonly isApp?: boolean;
}

/**
 * Returns the apps and tasks left on the node. Returns "down" if the node is down, because the state of its
 * tasks is then unknown.
 */
async function leftOn(client: ApiClient, nodeId: string): Promise<Left[] | "down"> {
  // The moves come first, so that tasks which a move has just released are still found.
  const moves = await movesOff(client, nodeId);
  const tasks = await tasksLeftOn(client, nodeId, new Set(moves.map(({ Stack }) => Stack)));
  if (tasks === "down") return "down";
  const apps = moves.map((move): Left => (
    { name: move.Stack, why: drainMoveText(move), isStuck: move.State === "stays", isApp: true }
  ));
  return [...apps, ...tasks];
}

/** The apps that the drain has yet to move with their data. */
async function movesOff(client: ApiClient, nodeId: string): Promise<DrainMove[]> {
  return drainMovesOf(await volumesForDrain(client, nodeId));
}

/** Leaves out the tasks of the `moving` stacks, for which their moves stand. */
async function tasksLeftOn(
  client: ApiClient,
  nodeId: string,
  moving: ReadonlySet<string>,
): Promise<Left[] | "down"> {
  const [node, onNode, names] = await Promise.all([
    client.get<ApiNode>(`/nodes/${segment(nodeId)}`),
    client.get<ApiTask[]>("/tasks", { query: { filters: filtersText([], { node: [nodeId] }) } }),
    fetchNames(client),
  ]);
  if (node.Status.State === "down") return "down";
  const here = onNode.filter((task) => !moving.has(stackOf(task)));
  // Do not wait for the cluster's proxy, which stays on a drained node until the node is stopped.
  const left = here.filter((task) =>
    task.ServiceID && !ENDED.has(task.Status?.State ?? "new") &&
    !readsProxyFolder(task.Spec?.ContainerSpec)
  );
  const withData = here.filter((task) => task.ServiceID && mayHaveData(task));
  if (left.length === 0 && withData.length === 0) return [];
  // A task's service may be gone, and a filter with its id would fail.
  const filter = { "desired-state": ["ready", "running", "complete"] };
  const all = await client.get<ApiTask[]>("/tasks", {
    query: { filters: filtersText([], filter) },
  });
  const isSameSlot = (a: ApiTask) => (b: ApiTask) =>
    a.ServiceID === b.ServiceID && a.Slot === b.Slot;
  const waiting = all.filter((task) =>
    waitsForPerson(task) && withData.some(isSameSlot(task)) && !left.some(isSameSlot(task))
  ).map((task): Left => ({
    name: `${names.service(task.ServiceID!)}.${task.Slot}`,
    why: task.Status.Err!,
    isStuck: true,
  }));
  return left.map((task): Left => {
    const slot = `${names.service(task.ServiceID!)}.${task.Slot ?? names.node(nodeId)}`;
    if (task.DesiredState === "shutdown" || task.DesiredState === "remove") {
      return { name: slot, why: "stops", isStuck: false };
    }
    const next = all.find((other) =>
      other.ServiceID === task.ServiceID && other.Slot === task.Slot && other.ID !== task.ID &&
      !ENDED.has(other.Status?.State ?? "new")
    );
    const why = next?.Status?.Err ??
      (next ? `its replacement is ${next.Status?.State}` : "waiting for its turn");
    return { name: slot, why, isStuck: next && waitsForPerson(next) };
  }).concat(waiting).sort((a, b) => compareText(a.name, b.name));
}

/** The files of a project travel as secrets and configs. */
function mayHaveData({ Spec }: ApiTask): boolean {
  const { Mounts, Secrets, Configs } = Spec?.ContainerSpec ?? {};
  return [Mounts, Secrets, Configs].some((list) => list?.length);
}

function describe(left: readonly Left[]): string {
  const named = left.slice(0, MAX_NAMED).map(({ name, why }) => `${name} (${why})`).join(", ");
  const more = left.length > MAX_NAMED ? ` and ${left.length - MAX_NAMED} more` : "";
  const apps = left.filter(({ isApp }) => isApp).length;
  const counts = [countText(apps, "app"), countText(left.length - apps, "task")];
  return `${counts.filter(Boolean).join(" and ")} left: ${named}${more}`;
}

const countText = (count: number, noun: string): string =>
  count === 0 ? "" : `${count} ${noun}${count === 1 ? "" : "s"}`;

/**
 * Says whether the node is safe to stop. A manager is safe to stop only if the other managers still
 * form a quorum.
 */
async function lastWord(
  client: ApiClient,
  nodeId: string,
  held: readonly string[],
): Promise<string> {
  const nodes = await client.get<ApiNode[]>("/nodes");
  const node = nodes.find(({ ID }) => ID === nodeId);
  const name = node?.Description?.Hostname ?? nodeId;
  if (node?.Status.State === "down") return `${name} is down: nothing to wait for`;
  if (held.length > 0) {
    return `${name} is drained, but do not stop it: no other node has taken over ${
      held.join(", ")
    }`;
  }
  if (!node?.ManagerStatus) return `${name} is drained: safe to stop`;
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus);
  const others = managers.filter(({ ID, ManagerStatus }) =>
    ID !== nodeId && ManagerStatus?.Reachability === "reachable"
  );
  const quorum = Math.floor(managers.length / 2) + 1;
  return others.length >= quorum
    ? `${name} is drained: safe to stop; ${others.length} of ${managers.length} managers are left`
    : `${name} is drained, but do not stop it: without this manager ${others.length} of ` +
      `${managers.length} are left and ${quorum} are needed`;
}
