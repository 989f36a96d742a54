import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { EXIT } from "../exit_codes.ts";
import { type Extent, followDeployment } from "../stack/follow.ts";
import type { VerbContext } from "../verb.ts";
import { goesOn, leavable } from "../jobs/follow.ts";
import { linesOf, verdictsOn } from "../jobs/readiness.ts";
import type { Verdict } from "@/src/features/stacks/operations/operation.model.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { memberNames } from "@/src/model/services/sharing.ts";

/**
 * Follows a deployment as long as Docker Compose would. The leader gives a container that crashes or
 * cannot start ten minutes to recover. For Compose, the first has started and the second has failed.
 * @returns the exit code
 */
export async function untilStarted(
  context: VerbContext,
  deployment: Deployment,
  flags: Extent & Readonly<Partial<Record<"detach" | "noStart" | "wait" | "quiet", boolean>>>,
  interrupted?: AbortSignal,
): Promise<number> {
  const { detach, noStart, wait, quiet, isPartial, isUnchanged } = flags;
  if (!interrupted) {
    const farewell = () => [goesOn({ Kind: "deployment", Stack: deployment.Stack })];
    return await leavable(
      context,
      farewell,
      (left) => untilStarted(context, deployment, flags, left),
    );
  }
  const { Stack: name, Services, UpdatedAt } = deployment;
  const query = { filters: filtersText([], stackFilter(name)) };
  const services = (await context.client.get<ApiService[]>("/services", { query }))
    .filter(({ ID }) => Services.some((one) => one.ID === ID));
  // With `update_config`, the file asks for a verdict, and perhaps for a rollback.
  const needsVerdict = wait ||
    services.some(({ ID, Spec }) =>
      Spec.UpdateConfig && Services.some((one) => one.ID === ID && one.Changed)
    );
  const outcomeOf = (all: readonly Verdict[]): Outcome | undefined => {
    const [failure] = linesOf(all, "failed");
    if (failure) return { code: EXIT.failed, lines: [`error: ${failure}`] };
    const isDone = !needsVerdict && all.every(({ Result }) => Result === "met");
    const lines = isDone ? linesOf(all, "met") : [];
    return lines.length > 0 ? { code: EXIT.ok, lines } : undefined;
  };
  // Without a change, the deployment's own verdict comes at once.
  const isEarly = detach && !noStart && !needsVerdict && Services.some(({ Changed }) => Changed);
  const firstOutcome = (all: readonly Verdict[]): Outcome | undefined =>
    outcomeOf(all) ??
      (isEarly && all.length > 0 && all.every(({ Result }) => Result === "met")
        ? { code: EXIT.ok, lines: quiet || isPartial ? [] : [`Stack ${name} started`] }
        : undefined);
  const decided = new AbortController();
  const signal = AbortSignal.any([decided.signal, interrupted]);
  const lines: string[] = [];
  const warn = (line: string) => void lines.push(line);
  // The deployment has the time limit.
  const question = {
    services,
    goal: "started",
    since: UpdatedAt,
    timeoutMs: Infinity,
    signal,
  } as const;
  const options = { quiet, isPartial, isUnchanged, signal, warn };
  const judged = followDeployment(context, deployment, options).then(
    async (code) => {
      const all = code ? await verdictsOn(context, question, () => true) : [];
      return outcomeOf(all) ?? {
        code,
        lines: [...lines, ...linesOf(all, "unmet").map((line) => `error: ${line}`)],
      };
    },
  );
  const waits = [
    verdictsOn(context, question, (all) => !!firstOutcome(all)).then((all) =>
      firstOutcome(all) ?? judged
    ),
    judged,
  ];
  try {
    const outcome = await Promise.race(waits);
    for (const line of outcome.lines) context.warn(line);
    decided.abort();
    if (!outcome.code && services.some(({ Spec }) => isOwner(Spec))) {
      const warn = (line: string) => outcome.lines.includes(line) || context.warn(line);
      await untilMembersFollow({ ...context, warn }, deployment, interrupted);
    }
    return outcome.code;
  } catch (error) {
    if (!interrupted.aborted) throw error;
    return EXIT.failed;
  } finally {
    decided.abort();
    await Promise.allSettled(waits);
  }
}

interface Outcome {
  readonly code: number;
  readonly lines: readonly string[];
}

export const isOwner = (spec: ServiceSpec): boolean => memberNames(spec).length > 0;

/**
 * A start of a service also restarts its members, as those with `network_mode: service:vpn`.
 * Returns when the members of these services have followed them, or cannot. Names those that
 * cannot.
 * @throws the signal's reason
 */
async function untilMembersFollow(
  context: VerbContext,
  { Services: services, UpdatedAt: since, TimeoutMs: timeoutMs }: Deployment,
  signal: AbortSignal,
): Promise<void> {
  const all = await verdictsOn(context, { services, goal: "followed", since, timeoutMs, signal });
  for (const line of linesOf(all, "met")) context.warn(line);
}

/** Follows a deployment of `fleet up`, and then the members of its services. */
export const followWithMembers = async (
  context: VerbContext,
  deployment: Deployment,
  how: Extent & { readonly quiet?: boolean | undefined },
): Promise<number> =>
  await leavable(
    context,
    () => [goesOn({ Kind: "deployment", Stack: deployment.Stack })],
    async (signal) => {
      const code = await followDeployment(context, deployment, { ...how, signal });
      if (!code) await untilMembersFollow(context, deployment, signal);
      return code;
    },
  );
