/** Judges the new version: by its deployment's verdict, and by the answers at its ports. */
import { sleep } from "../../../base/clock.ts";
import { callNode } from "../../../model/call_node.ts";
import { timeMs } from "../../../model/meta.ts";
import type { Task } from "../../../model/task.ts";
import { currentDeployment } from "../../stacks/model/revival.ts";
import { probesOfService, servingTask } from "../core/probes.ts";
import { TRIAL_MS } from "../model/update.ts";
import type { Failure, Probe } from "../model/update.ts";
import { UPDATE_CALLS } from "../model/update_calls.ts";
import type { Run } from "./run.ts";
import { sentence } from "../core/job.ts";

const LOOK_MS = 500;
/** Proxies and apps answer with these while an app starts or migrates. */
const NOT_YET = [502, 503, 504];
/** Any other error fails the update once it has lasted this long. */
const ERROR_MS = 15_000;

const containerOf = ({ Status }: Task): string => Status.ContainerStatus?.ContainerID ?? "";

/** The HTTP status, 0 for any other answer, and null if nothing listens. */
export async function statusAt(run: Run, probe: Probe): Promise<number | null> {
  const task = servingTask(run.store, probe.Service);
  if (!task) return null;
  const args = { container: containerOf(task), probe };
  return await callNode(run, task.NodeID!, UPDATE_CALLS["update-probe"], args, run) ?? null;
}

/** Returns undefined if the new version works. */
export async function verdict(run: Run): Promise<Failure | undefined> {
  const { store, clock, stack, job, signal } = run;
  const current = () => currentDeployment(store, stack);
  let errorSinceMs = Infinity;
  for (;; await sleep(clock, LOOK_MS, signal)) {
    const { Result, Reason, Services = [], ReachedAt } = current() ?? {};
    if (Result !== "deploying" && Result !== "converged") {
      const failed = Services.find(({ Reason, Trouble }) => Reason && Trouble);
      const task = store.get("task", failed?.Trouble?.Task ?? "") ??
        servingTask(store, Services.find(({ Reason }) => Reason)?.Name ?? "");
      return {
        Reason: Reason?.replaceAll("\n", "; ") || "it did not start",
        Log: await logOf(run, task),
      };
    }
    if (Result === "deploying") continue;
    const beganMs = clock.now();
    const [silent] = await unanswered(run);
    if (!silent) {
      const hasLasted = beganMs >= timeMs(ReachedAt) + TRIAL_MS;
      if (hasLasted && current()?.Result === "converged") return undefined;
    }
    const isError = !!silent?.status && !NOT_YET.includes(silent.status);
    errorSinceMs = isError ? Math.min(errorSinceMs, beganMs) : Infinity;
    if (!silent || beganMs < Math.min(errorSinceMs + ERROR_MS, timeMs(job.JudgedUntil))) continue;
    const { probe: { Service, Port }, status } = silent;
    return {
      Reason: `${Service} ${
        status ? `answers with status ${status}` : "does not answer"
      } at port ${Port}`,
      Log: await logOf(run, servingTask(store, Service)),
    };
  }
}

/** The ports that answer worse than before, errors first. The new version may have dropped some. */
async function unanswered(run: Run): Promise<{ probe: Probe; status: number | null }[]> {
  const isKept = ({ Service, Port }: Probe) => {
    const service = run.store.byName("service", Service);
    return service && service.Spec.Mode?.Replicated?.Replicas !== 0 &&
      probesOfService(service).some((one) => one.Port === Port);
  };
  const all = await Promise.all(
    run.job.Probes.filter(isKept).map(async (probe) => (
      { probe, status: await statusAt(run, probe).catch(() => null) }
    )),
  );
  const rank = ({ status }: { status: number | null }) => +(!status || NOT_YET.includes(status));
  return all.filter(({ probe, status }) =>
    status === null || (probe.Host !== undefined && (status === 0 || status >= 500))
  ).sort((a, b) => rank(a) - rank(b));
}

async function logOf(run: Run, task: Task | undefined): Promise<string> {
  if (!task?.NodeID || containerOf(task) === "") return "";
  const args = { container: containerOf(task) };
  return await callNode(run, task.NodeID, UPDATE_CALLS["update-log"], args, run).then(
    sentence,
    () => "",
  );
}
