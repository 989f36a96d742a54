/** Decides whether a service has started, still needs time, or has failed to start. */
import { shellWord } from "@/src/base/shell_words.ts";
import { presentTasks, replicaReadiness } from "@/src/core/orchestrator/readiness.ts";
import { judgeService } from "@/src/core/serving/judge.ts";
import { isUpAndWell } from "@/src/core/serving/ruling.ts";
import { timeMs } from "@/src/model/meta.ts";
import { hasStarted } from "@/src/model/services/readiness.ts";
import { isPaused, isRollingOut } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { NewOperation, Target, Verdict } from "../operation.model.ts";
import {
  type DependsOnEntry,
  followed,
  meetsNeeds,
  started,
  verdict,
  worstVerdict,
} from "./verdict.ts";
import {
  AILING_MS,
  hasStalledFor,
  hasTimedOut,
  isHopeless,
  stableMs,
  type Start,
} from "./start_limits.ts";
import type { Moment } from "./moment.ts";
import { withCause } from "@/src/base/errors.ts";

/**
 * A start is done when the service has reached its goal and meets the `needs` of its dependents.
 */
export function startProgress(
  moment: Moment,
  operation: NewOperation,
  target: Target,
  { needs = [], progressMs }: {
    readonly needs: readonly DependsOnEntry[] | undefined;
    readonly progressMs: number;
  },
): Verdict {
  const { view, nowMs } = moment;
  const service = view.get("service", target.ID);
  if (!target.Goal) return verdict("met");
  if (!service) return verdict("failed", `${target.Name} was removed meanwhile`);
  if (isStopped(service.Spec)) return verdict("failed", `${target.Name} was stopped meanwhile`);

  const sinceMs = timeMs(target.Since);
  const judgement = judgeService(view, service, { nowMs, askedMs: sinceMs });
  const start: Start = { ...moment, operation, target, service, judgement, sinceMs, progressMs };
  const verdicts = [meetsNeeds(view, service, needs.filter((need) => mustMeet(start, need)))];
  if (mustReachGoal(start)) verdicts.push(goalVerdict(start));
  // Services that share the target's namespaces must restart after it.
  if (target.Changed) verdicts.push(followed(view, service, sinceMs));

  const combined = worstVerdict(verdicts);
  return combined.Result === "waiting" && hasTimedOut(start) ? failure(start) : combined;
}

/**
 * Whether the target must also meet a `depends_on` condition that another service has on it. A
 * start checks this only if it acts as `docker compose` does. A restart checks only
 * `service_healthy`, so it never waits for a migration to complete. It skips that too if its own
 * goal is `stable`.
 */
function mustMeet({ operation, target }: Start, need: DependsOnEntry): boolean {
  if (operation.Kind !== "restart") return operation.AsCompose === true;
  return target.Goal !== "stable" && need.condition === "service_healthy";
}

/**
 * Whether the target's goal is checked. It is skipped for a service that has started earlier and
 * that the operation has not changed, unless the goal is `healthy` or the operation is a `wait`.
 */
function mustReachGoal({ view, operation, target, service }: Start): boolean {
  if (target.Changed || operation.Kind === "wait" || target.Goal === "healthy") return true;
  return !replicaReadiness(view, service).some(hasStarted);
}

/** Judges the target by its own goal: `started`, `healthy`, or `stable` after a short run. */
function goalVerdict(start: Start): Verdict {
  const { view, operation, service, judgement: { readiness }, sinceMs } = start;
  const { Goal, Changed: wasChangedByOperation } = start.target;
  if (Goal !== "stable" && operation.Kind !== "wait") {
    const begun = started(view, service, sinceMs);
    if (begun.Result === "failed") return begun;
    if (begun.Result === "met" && Goal === "started") return begun;
  }
  const { StartedAt, Message } = service.UpdateStatus ?? {};
  // The goal `stable` also needs the end of a rolling update that this operation has begun.
  const isOwnRollout = Goal === "stable" && wasChangedByOperation && timeMs(StartedAt) >= sinceMs;
  if (isOwnRollout && isPaused(service)) {
    return failure(start, withCause("has not restarted", Message));
  }
  if (!countsAsUp(start)) {
    return isHopeless(start) ? failure(start) : verdict("waiting", readiness.Reason);
  }
  if (operation.Kind === "wait") {
    if (readiness.State === "finished") {
      return verdict("met", `${start.target.Name} has ended with exit code 0`);
    }
    if (runsOnUnexpectedNode(start)) {
      const isOverdue = hasStalledFor(start, AILING_MS);
      return isOverdue ? failure(start, "runs on another node") : verdict("waiting");
    }
  }
  if (Goal !== "stable") return verdict("met");
  if (isOwnRollout && isRollingOut(service)) return verdict("waiting");
  return verdict(start.isPast(stableMs(start.judgement)) ? "met" : "waiting");
}

/** As under Compose, a service that has nothing to run, or has ended with 0, fails no start. */
function countsAsUp({ target, judgement }: Start): boolean {
  const { state } = judgement;
  if (isUpAndWell(judgement) || ["idle", "finished", "ended"].includes(state)) return true;
  return target.Goal === "started" &&
    ["checking", "unhealthy", "restarting", "unreachable"].includes(state);
}

function runsOnUnexpectedNode({ view, target }: Start): boolean {
  if (target.NodeID === undefined) return false;
  return presentTasks(view, target.ID).some(({ NodeID }) => NodeID !== target.NodeID);
}

function failure(start: Start, why = troubleOf(start)): Verdict {
  const { Name } = start.target;
  return verdict("failed", `${Name} ${why}; see fleet diagnose ${shellWord(Name)}`);
}

const troubleOf = ({ judgement }: Start): string =>
  isUpAndWell(judgement) ? "runs, but has not become ready in time" : judgement.why;
