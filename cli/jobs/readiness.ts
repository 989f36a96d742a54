/** Follows the managers' word on services, beside a deployment or after it. */
import { FleetError } from "@/src/base/errors.ts";
import { untilEnded } from "@/src/client/until_ended.ts";
import type {
  Awaited,
  ReadinessAnswer,
  Verdict,
} from "@/src/features/stacks/operations/operation.model.ts";
import type { VerbContext } from "../verb.ts";

const MAX_WAIT_MS = 600_000;

interface Question {
  readonly services: readonly { readonly ID: string }[];
  readonly goal: Awaited;
  /** The time of the change. Earlier failures do not count. */
  readonly since?: string;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

export const linesOf = (
  all: readonly Verdict[],
  result: Verdict["Result"],
): string[] => [...new Set(all.flatMap(({ Result, Lines }) => Result === result ? Lines : []))];

/**
 * Returns the first verdicts that are enough.
 * @throws FleetError timeout; the signal's reason
 */
export async function verdictsOn(
  { client, env }: VerbContext,
  { services, goal, since, timeoutMs = MAX_WAIT_MS, signal = new AbortController().signal }:
    Question,
  isEnough = (all: readonly Verdict[]): boolean => all.every(({ Result }) => Result !== "waiting"),
): Promise<readonly Verdict[]> {
  const [ids, untilMs] = [services.map(({ ID }) => ID).join(), env.now() + timeoutMs];
  let after: number | undefined;
  const poll = async () => {
    const query = { ids, goal, since, after };
    const { Mark, Services } = await client.get<ReadinessAnswer>("/fleet/readiness", {
      query,
      signal,
    });
    after = Mark;
    return isEnough(Services) || env.now() > untilMs ? { result: Services } : "waited" as const;
  };
  const all = !ids ? [] : await untilEnded({ title: "start", poll }, env, signal);
  if (all.length === 0 || isEnough(all)) return all;
  throw new FleetError(
    "timeout",
    'some containers have not started or ended: see "fleet compose ps --all"',
  );
}
