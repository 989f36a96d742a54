/**
 * Converts `restart` and `deploy.restart_policy`. Without them, Swarm restarts a container and
 * Compose does not.
 */
import { workingSchedule } from "../../../model/services/schedule.ts";
import type { TaskSpec } from "../../../model/services/service_spec.ts";
import { rulesOf } from "../rules.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";
import { defined } from "../../../base/records.ts";

const ON_FAILURE = "on-failure";

/** Whether another service starts only after the service `name` has ended successfully. */
function isAwaitedToEnd(name: string, file: StackFile): boolean {
  return Object.values(file.services).some(({ depends_on }) =>
    depends_on?.[name]?.condition === "service_completed_successfully"
  );
}

/**
 * The value of `restart` that applies to the service `name`: the written one, or else a default.
 * Undefined if `deploy.restart_policy` or the cluster's default applies instead.
 */
function restartOf(name: string, entry: ServiceEntry, file: StackFile): string | undefined {
  const { deploy, restart } = entry;
  if (deploy?.restart_policy) return undefined;
  if (restart !== undefined) return restart;
  if (deploy?.mode?.endsWith("job")) return undefined;
  if (isAwaitedToEnd(name, file)) return "no";
  if (rulesOf(file) === "swarm") return undefined;
  // A service with a schedule is either a server to restart at set times, or a command to repeat.
  // `on-failure` suits both: a crashed server comes back, and a finished command stays ended.
  const schedule = workingSchedule({ Labels: deploy?.labels ?? {} });
  return schedule ? ON_FAILURE : "no";
}

/** Converts `deploy.restart_policy`, or else `restart`. */
export function convertRestart(
  name: string,
  entry: ServiceEntry,
  file: StackFile,
): TaskSpec["RestartPolicy"] {
  const policy = entry.deploy?.restart_policy;
  if (policy) {
    const { condition, delay, max_attempts, window } = policy;
    return defined({
      Condition: condition,
      Delay: delay,
      MaxAttempts: max_attempts,
      Window: window,
    });
  }
  const restart = restartOf(name, entry, file);
  if (restart === "no") return { Condition: "none" };
  if (restart === "always" || restart === "unless-stopped") return { Condition: "any" };
  if (!restart?.startsWith(ON_FAILURE)) return undefined;
  // The value is `on-failure` or `on-failure:N`. Zero attempts mean no limit.
  const attempts = restart.slice(ON_FAILURE.length + 1);
  return { Condition: ON_FAILURE, MaxAttempts: Number(attempts || 0) };
}

/**
 * The value of the service label `fleet.resume`, or undefined for no label. The label holds two
 * meanings of `restart` that Swarm's restart policy cannot express:
 * - `true` stands for `restart: "no"`. The task stays down only if its program ends by itself.
 *   Unlike with Swarm's `none`, it starts again after a reboot or a drain.
 * - `always` stands for Compose's `restart: always`. Unlike with `unless-stopped`, a container that
 *   was stopped at the engine starts again when the engine restarts.
 */
export function resumeValue(
  name: string,
  entry: ServiceEntry,
  file: StackFile,
): string | undefined {
  const restart = restartOf(name, entry, file);
  if (restart === "always" && rulesOf(file) === "compose") return restart;
  return restart === "no" ? "true" : undefined;
}

/**
 * The value of the label for unhealthy containers: `keep` leaves them running, as Compose does. A
 * file with `update_config` gets no label, because it wants updates that wait for healthy tasks.
 */
export const unhealthyValue = ({ deploy }: ServiceEntry, file: StackFile): string | undefined =>
  rulesOf(file) === "compose" && !deploy?.update_config ? "keep" : undefined;
