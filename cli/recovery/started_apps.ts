/** The end of `fleet restore REPOSITORY`: waits until the apps serve, and names those that do not. */
import { printableLine } from "@/src/base/printable.ts";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { causeText, hasOutage, headlineOf, stepText } from "@/src/model/app_words.ts";
import { START_MS } from "@/src/model/problem.ts";
import { AGAIN, poll } from "../poll.ts";
import type { VerbContext } from "../verb.ts";

const POLL_MS = 500;
/** An outage can end by itself, as when a database begins to answer or a folder has come back. */
const OUTAGE_MS = 60_000;
const MAX_FAILED_POLLS = 20;

const isOnItsWay = ({ State }: AppStatus): boolean => State === "starting" || State === "waiting";

/** Returns the apps that do not serve, once no other app is still starting. */
export function untilAppsServe(
  { client, env }: VerbContext,
  signal: AbortSignal,
): Promise<AppStatus[]> {
  const beganMs = env.now();
  const firstOutageMs = new Map<string, number>();
  const polling = { everyMs: POLL_MS, signal, maxFailures: MAX_FAILED_POLLS };
  return poll(env, polling, async () => {
    const { Apps } = await client.get<ClusterStatus>("/fleet/status", { signal });
    const nowMs = env.now();
    for (const { Name } of Apps.filter(hasOutage)) {
      firstOutageMs.set(Name, firstOutageMs.get(Name) ?? nowMs);
    }
    const open = Apps.filter((app) => hasOutage(app) || isOnItsWay(app));
    const hasFailed = (app: AppStatus) =>
      hasOutage(app) && nowMs >= firstOutageMs.get(app.Name)! + OUTAGE_MS;
    return open.every(hasFailed) || nowMs >= beganMs + START_MS ? open : AGAIN;
  });
}

/** The app's state, its cause, and the command that helps. */
export function troubleLines({ Name, State, Problems, Trouble, Next }: AppStatus): string[] {
  const [problem] = Problems ?? [];
  const cause = problem
    ? causeText(problem.Subject, problem.Cause)
    : Trouble && causeText(Trouble.Service, Trouble.Reason);
  const details = [cause, Next && stepText(Next)].flatMap((line) => line ? `  ${line}` : []);
  return [headlineOf([{ Name, State }]), ...details].map(printableLine);
}
