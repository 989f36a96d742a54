import type { ApiService } from "../../src/client/api_types.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import type { Deployment } from "../../src/features/stacks/model/stack.ts";
import { EXIT } from "../exit_codes.ts";
import { followDeployment } from "../stack/follow.ts";
import type { VerbContext } from "../verb.ts";
import { unmetConditions } from "./conditions.ts";
import { untilMembersFollow } from "./members.ts";
import { crashLines, haveStarted, startFailure } from "./started.ts";
import { look, watch } from "./watch.ts";
import type { Look } from "./watch.ts";
import { goesOn, leavable } from "../jobs/follow.ts";

/**
 * Follows a deployment as long as Docker Compose would. The leader gives a container that crashes or
 * cannot start ten minutes to recover. For Compose, the first has started and the second has failed.
 * @returns the exit code
 */
export async function untilStarted(
  context: VerbContext,
  deployment: Deployment,
  flags: { readonly wait?: boolean; readonly quiet?: boolean; readonly isPartial?: boolean },
  interrupted?: AbortSignal,
): Promise<number> {
  const { wait, quiet, isPartial } = flags;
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
    .filter(({ ID }) => Services.some((one) => one.ID === ID))
    .map((service) => ({ key: service.Spec.Name!.replace(`${name}_`, ""), service }));
  // With `update_config`, the file asks for a verdict, and perhaps for a rollback.
  const needsVerdict = wait ||
    services.some(({ service: { ID, Spec } }) =>
      Spec.UpdateConfig && Services.some((one) => one.ID === ID && one.Changed)
    );
  const judge = (seen: Look): Outcome | undefined => {
    const failure = startFailure(seen, UpdatedAt);
    if (failure) return { code: EXIT.failed, lines: [`error: ${failure}`] };
    const isDone = !needsVerdict && haveStarted(seen) &&
      !unmetConditions(seen).some(({ isRequired, failure }) => isRequired || !failure);
    const lines = isDone ? [...optionalFailures(seen), ...crashLines(seen.containers)] : [];
    return lines.length > 0 ? { code: EXIT.ok, lines } : undefined;
  };
  const decided = new AbortController();
  const signal = AbortSignal.any([decided.signal, interrupted]);
  const lines: string[] = [];
  const warn = (line: string) => void lines.push(line);
  const waits = [
    watch(context, { name, services }, judge, { isCurrent: true, signal }),
    followDeployment(context, deployment, { quiet, isPartial, signal, warn }).then(async (code) => {
      if (!code) return { code, lines };
      const seen = await look(context, { name, services }, true);
      const failures = unmetConditions(seen)
        .flatMap(({ isRequired, failure }) => isRequired && failure ? `error: ${failure}` : []);
      return judge(seen) ?? { code, lines: [...lines, ...new Set(failures)] };
    }),
  ];
  try {
    const outcome = await Promise.race(waits);
    for (const line of outcome.lines) context.warn(line);
    decided.abort();
    const specs = outcome.code ? [] : services.map(({ service }) => service.Spec);
    await untilMembersFollow(context, specs, {
      signal: interrupted,
      timeoutMs: deployment.TimeoutMs,
    });
    return outcome.code;
  } catch (error) {
    if (!interrupted.aborted) throw error;
    return EXIT.failed;
  } finally {
    decided.abort();
    await Promise.allSettled(waits);
  }
}

const optionalFailures = (seen: Look): Set<string> =>
  new Set(
    unmetConditions(seen).flatMap(({ failure }) => failure ? `${failure}; it is optional` : []),
  );

interface Outcome {
  readonly code: number;
  readonly lines: readonly string[];
}
