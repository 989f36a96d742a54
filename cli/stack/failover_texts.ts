/** What `fleet stack failover` says before and after it takes apps over. */
import { shellWord } from "@/src/base/shell_words.ts";
import {
  type AppFailoverPlan,
  type LeaderState,
  shutdownText,
} from "@/src/features/volumes/standby/failover_plan.model.ts";
import { withCause } from "@/src/base/errors.ts";

export type OneOfTwo = Extract<LeaderState, { Kind: "one-of-two" }>;

/** Why the app is not taken over. Undefined if it is. */
export function obstacleText(plan: AppFailoverPlan, leader: LeaderState): string | undefined {
  const { App } = plan;
  const hasLeader = leader.Kind === "present";
  if (plan.Kind === "refused") {
    const first = hasLeader ? "" : " (without a leader, fleet recover comes first)";
    return `${withCause(`${App} stays down`, plan.Reason)}${first}`;
  }
  if (plan.Kind === "no-data" && !plan.IsAffected && !hasLeader) {
    return `${App} is not on the lost machine`;
  }
  if (plan.Kind !== "not-lost") return undefined;
  const where = `${App} has its data on ${plan.Nodes.join(", ")}`;
  if (!hasLeader) return `${where}, which is not lost`;
  return shutdownText(plan) ??
    `${where}, which does not count as lost: use fleet stack move if the machine works, ` +
      "or else try again once fleet node ls shows it as Down";
}

export function aloneLines({ Own, Lost }: OneOfTwo): string[] {
  return [
    `${Lost} is the other of two managers, so the cluster has no leader. ${Own} continues as the only manager,`,
    `and keeps all services, secrets and settings. When ${Lost} is back, it joins as a worker by itself.`,
    `WARNING: make sure that ${Lost} is off. If it is only cut off, it keeps accepting writes, which are lost.`,
  ];
}

/** The commands for the day on which the lost machine is back. */
export function returnLines(done: readonly AppFailoverPlan[], leader: LeaderState): string[] {
  const moves = new Set(done.flatMap((plan) => {
    if (plan.Kind !== "from-copies") return [];
    if (plan.HasHome) return "fleet stack home";
    return `fleet stack move ${shellWord(plan.App)} ${shellWord(plan.Copies[0]!.From)}`;
  }));
  const promotion = leader.Kind === "one-of-two"
    ? [`fleet node promote ${shellWord(leader.Lost)}`]
    : [];
  const commands = [...promotion, ...moves];
  if (commands.length === 0) return [];
  return ["When the lost machine is back:", ...commands.map((command) => `  ${command}`)];
}

/** @param managers the addresses of the managers that the worker knows */
export function workerText(managers: readonly string[]): string {
  if (managers.length !== 1) {
    return `this node is a worker: type the command on a manager (${managers.join(", ")})`;
  }
  return [
    `this node is a worker: type the command on its only manager, ${managers[0]}.`,
    "If that machine is the lost one, nothing here can take its apps over. Do not leave the cluster: this node keeps their copies.",
    "1. Start that machine again, if you can. Then nothing is lost.",
    "2. Or install fleet on another machine, and type there: fleet restore --state-only REPOSITORY",
    "   Then type here: fleet address --manager ITS-ADDRESS, and there: fleet stack failover --all",
    "3. Without another machine, the data comes from the last backup: fleet leave --force, then fleet restore REPOSITORY",
    "To be ready next time, make this node a manager too: fleet node promote NODE",
  ].join("\n");
}
