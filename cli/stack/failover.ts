/**
 * `fleet stack failover`: starts apps of a lost machine from their standby copies. If that machine
 * was the other of two managers, this manager first continues alone.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo, ApiNode, ApiService } from "@/src/client/api_types.ts";
import { segment } from "@/src/client/query.ts";
import {
  type AppFailoverPlan,
  type FailoverPlans,
  planLines,
} from "@/src/features/volumes/standby/failover_plan.model.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { confirm } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import { followOperation } from "../jobs/operate.ts";
import { tasksBefore } from "../jobs/running_again.ts";
import { ago } from "../render/text.ts";
import { warnOfFailure } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import {
  aloneLines,
  obstacleText,
  type OneOfTwo,
  returnLines,
  workerText,
} from "./failover_texts.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 1_000;
/** A manager needs some seconds to notice that the other one has just died. */
const NOTICE_POLLS = 10;
/** A new leader waits longest for a machine that answers without its agent. */
const DOWN_POLLS = 180;

export const verb = defineVerb({
  define: (command) =>
    command.argument("[stack...]", "Names")
      .flag("-a, --all", "Take over every stack of the lost machines")
      .flag("--dry-run", "Only say what would happen, and what would be lost")
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nFor stacks whose machine is lost: make sure that it is off. Their data comes from the standby copies, and newer\n" +
          "writes stay on the lost machine. If it was the other of two managers, this manager continues alone.\n" +
          "The command returns when the stacks run again.",
      )
      .examples("fleet stack failover shop", "fleet stack failover --all"),
  async run(context, names, { all = false, dryRun, yes }) {
    const { env, print, warn } = context;
    if (all === names.length > 0) throw new FleetError("invalid", "name the stacks, or use --all");
    await checkIsManager(context);
    const { Leader, Apps } = await readPlans(context);
    const chosen = all ? Apps.filter(isAffected) : names.map((name) => planOf(Apps, name));
    const obstacles = chosen.flatMap((plan) => obstacleText(plan, Leader) ?? []);
    const possible = chosen.filter((plan) => obstacleText(plan, Leader) === undefined);
    const ageOf = (time: string) => ago(time, env.now()).toLowerCase();
    for (const plan of possible) planLines(plan, ageOf).forEach((line) => print(line));
    for (const obstacle of obstacles) warn(obstacle);
    if (chosen.length === 0) print("No stack is on a machine that counts as lost.");
    const code = obstacles.length > 0 ? EXIT.failed : EXIT.ok;
    if (possible.length === 0) return code;

    if (Leader.Kind === "one-of-two") aloneLines(Leader).forEach((line) => print(line));
    if (dryRun) return code;
    const apps = possible.map(({ App }) => App);
    const losesWrites = possible.some(({ Kind }) => Kind === "from-copies");
    if (losesWrites || Leader.Kind === "one-of-two") {
      await confirm(env, `Take ${apps.join(", ")} over?`, yes);
    }
    if (Leader.Kind === "one-of-two") await continueAlone(context, Leader);
    const replaced = await replaceData(context, possible);
    const areRunning = await untilRunning(context, replaced);
    returnLines(replaced, Leader).forEach((line) => print(line));
    return areRunning && replaced.length === possible.length ? code : EXIT.failed;
  },
});

function isAffected(plan: AppFailoverPlan): boolean {
  if (plan.Kind === "no-data") return plan.IsAffected;
  return plan.Kind !== "not-lost" || plan.ShuttingDown !== undefined;
}

function planOf(plans: FailoverPlans["Apps"], name: string): AppFailoverPlan {
  const plan = plans.find(({ App }) => App === name);
  if (plan) return plan;
  throw new FleetError("not-found", `there is no stack ${name} with services: see fleet stack ls`);
}

/** Returns the plans that were carried out. One app's failure does not hold up the others. */
async function replaceData(
  context: VerbContext,
  plans: readonly AppFailoverPlan[],
): Promise<AppFailoverPlan[]> {
  const done: AppFailoverPlan[] = [];
  for (const { App } of plans) {
    try {
      const path = `/fleet/stacks/${segment(App)}/failover`;
      const plan = await context.client.post<AppFailoverPlan>(path);
      if (plan.Kind === "not-lost") {
        context.print(`${App} keeps its data, which is not lost any more`);
      }
      done.push(plan);
    } catch (error) {
      warnOfFailure(context, error);
    }
  }
  return done;
}

/** Waits for the apps' services that are meant to run. Returns whether all of them do. */
async function untilRunning(
  context: VerbContext,
  plans: readonly AppFailoverPlan[],
): Promise<boolean> {
  const wanted = new Set((await tasksBefore(context)).map(({ ServiceID }) => ServiceID));
  const appOf = ({ Spec }: ApiService) => Spec.Labels?.["com.docker.stack.namespace"];
  const services = (await context.client.get<ApiService[]>("/services")).filter((service) =>
    plans.some(({ App }) => App === appOf(service)) && wanted.has(service.ID) &&
    !service.Schedule && !isOneOff(service.Spec)
  );
  if (services.length === 0) return true;
  const Services = services.map(({ ID }) => ({ ID, Goal: "stable" as const }));
  const record = await followOperation(context, { Kind: "wait", Services });
  const failed = record.Services.filter(({ State }) => State === "failed");
  const running = record.Services.filter((service) => !failed.includes(service));
  if (running.length > 0) {
    context.print(`Running again: ${running.map(({ Name }) => Name).sort().join(", ")}`);
  }
  for (const { Reason } of failed) context.warn(`error: the data is in place, but ${Reason}`);
  return failed.length === 0;
}

/** @throws FleetError unavailable on a worker, with the ways out */
async function checkIsManager({ client }: VerbContext): Promise<void> {
  const { Swarm } = await client.get<ApiInfo>("/info");
  if (Swarm?.LocalNodeState !== "active" || Swarm.ControlAvailable) return;
  const managers = (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr);
  throw new FleetError("unavailable", workerText(managers));
}

/** @throws FleetError unavailable if there is no leader, and this manager cannot become one */
function readPlans({ client, env }: VerbContext): Promise<FailoverPlans> {
  return poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= NOTICE_POLLS) {
      throw new FleetError(
        "unavailable",
        "the cluster has no leader, and other managers may still have one: see fleet recover, and then repeat this command",
      );
    }
    const plans = await client.get<FailoverPlans>("/fleet/failovers");
    return plans.Leader.Kind === "missing" ? AGAIN : plans;
  });
}

/**
 * Makes this manager the only one, and waits until it knows whether the other machine is down.
 * @throws FleetError conflict if the other manager is back; timeout
 */
async function continueAlone(context: VerbContext, { Own, Lost }: OneOfTwo): Promise<void> {
  const { client, env, print } = context;
  // The person may have thought for a long time.
  const { Leader } = await readPlans(context);
  if (Leader.Kind !== "one-of-two") {
    throw new FleetError("conflict", `${Lost} is back, so nothing was changed: see fleet status`);
  }
  const lost = (await client.get<ApiNode[]>("/nodes"))
    .find(({ ManagerStatus }) => ManagerStatus?.Reachability === "unreachable");
  await client.post("/swarm/init", { body: { ForceNewCluster: true } });
  print(`${Own} is the only manager now, and waits until ${Lost} counts as down`);
  await poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= DOWN_POLLS) {
      throw new FleetError(
        "timeout",
        `${Lost} answers again, so its stacks keep their data there: make it a manager again with fleet node promote ${Lost}`,
      );
    }
    const { Status } = await client.get<ApiNode>(`/nodes/${lost?.ID ?? Lost}`);
    if (Status.State !== "down") return AGAIN;
  });
}
