import { timeMs, timeText } from "@/src/model/meta.ts";
import {
  isRollingOut,
  replicasOf,
  type ScalingStatus,
  type Service,
} from "@/src/model/services/service.ts";
import { amountText, type Scaling, type Target } from "@/src/model/services/scaling.ts";

/** No scaling happens while usage is within this fraction of the target, as in Kubernetes. */
const TOLERANCE = 0.1;
/**
 * Minimum interval between writes of a service's `Scaling` status when only `Reason` has changed.
 */
const REFRESH_MS = 60_000;

/** One task's usage: CPU in units of 10⁻⁹ CPUs, memory in bytes, and requests per second. */
export interface TaskUse {
  readonly cpus: number;
  /** Undefined if the node has no memory cgroup. */
  readonly memory: number | undefined;
  readonly requests: number;
}

const FIELDS = { CPU: "cpus", memory: "memory", requests: "requests" } as const;

/** A service's load, as the leader measured it. */
export interface Load {
  /** The usage of each running task that was measured. */
  readonly uses: readonly TaskUse[];
  /** How many replicas wait for a node that has no other replica's data. They carry no load. */
  readonly waiting?: number;
  /** Why a task could not be measured; undefined if all tasks were. */
  readonly problem?: string | undefined;
  /** Why the number of requests to the service is unknown; undefined if it is known. */
  readonly unrequested?: string | undefined;
  /** The replica counts that earlier scaling decisions found necessary, oldest first. */
  readonly wishes: readonly Wish[];
  /** Returns how many of the `wanted` replicas the nodes have room for. */
  readonly capacity: (wanted: number) => number;
}

export interface Wish {
  readonly atMs: number;
  readonly replicas: number;
}

export interface ScaleDecision {
  readonly wish?: Wish;
  /** The service as it should be stored; undefined if nothing changes. */
  readonly service?: Service;
}

/**
 * Decides how many replicas a service needs for its load, and explains the decision. Replicas are
 * added at once, but removed only after the load has stayed low for a whole cool-down period. In
 * both cases, there is at most one change per cool-down period.
 */
export function decideScale(
  service: Service,
  scaling: Scaling,
  load: Load,
  nowMs: number,
): ScaleDecision {
  const now = replicasOf(service.Spec);
  const say = (State: ScalingStatus["State"], Reason: string): Service | undefined =>
    remarked(service, { State, Reason }, nowMs);
  const decide = (changed: Service | undefined, wish?: Wish): ScaleDecision => ({
    ...(wish ? { wish } : {}),
    ...(changed ? { service: changed } : {}),
  });
  if (now === 0) return decide(say("stopped", "it was stopped: it has no replicas"));
  if (load.uses.length === 0) {
    return decide(say("blind", load.problem ?? "none of its tasks has run long enough to measure"));
  }
  const known = scaling.targets.filter((target) => whyUnknown(target, load) === undefined);
  const unmeasured = scaling.targets.flatMap((target) => whyUnknown(target, load) ?? []);
  if (known.length === 0) return decide(say("blind", unmeasured.join("; ")));
  const { replicas: wanted, why } = wantedReplicas(known, load, unmeasured, now);
  const allowed = Math.min(scaling.max, Math.max(scaling.min, wanted));
  const wish = { atMs: nowMs, replicas: allowed };
  if (allowed === now) {
    if (wanted === now) return decide(say("steady", why), wish);
    const limit = wanted > now ? `at most ${scaling.max}` : `at least ${scaling.min}`;
    return decide(
      say("limited", `${why}, which needs ${wanted} replicas, but ${limit} are set`),
      wish,
    );
  }
  const quietMs = timeMs(service.Scaling?.ChangedAt) + scaling.cooldownMs;
  if (quietMs > nowMs) {
    return decide(
      say("cooling", `${why}, which needs ${allowed} replicas, after the cool-down`),
      wish,
    );
  }
  if (allowed < now) {
    if (isRollingOut(service)) {
      return decide(say("waiting", `${why}; an update is in progress`), wish);
    }
    // Scale down only to the highest replica count that was needed during the cool-down, so that a
    // short lull removes no replicas.
    const seen = load.wishes.filter(({ atMs }) => atMs >= nowMs - scaling.cooldownMs);
    const highest = Math.max(allowed, ...seen.map(({ replicas }) => replicas));
    const lasted = load.wishes.some(({ atMs }) => atMs <= nowMs - scaling.cooldownMs);
    if (!lasted || highest >= now) {
      return decide(say("waiting", `${why}: fewer replicas if this lasts for the cool-down`), wish);
    }
    return decide(scaled(service, highest, why, nowMs), wish);
  }
  const carried = load.waiting ? now : Math.max(now, Math.min(allowed, load.capacity(allowed)));
  if (carried === now) {
    return decide(
      say("full", `${why}, which needs ${allowed} replicas, but the nodes have no room for more`),
      wish,
    );
  }
  return decide(scaled(service, carried, why, nowMs), wish);
}

/**
 * The number of replicas that would bring usage to the target. With several targets, the largest
 * number wins.
 */
function wantedReplicas(
  targets: readonly Target[],
  { uses, waiting = 0 }: Load,
  unmeasured: readonly string[],
  now: number,
): { replicas: number; why: string } {
  // Tasks without a measurement count as idle when scaling up, and as running at the target load
  // when scaling down.
  const unknown = Math.max(0, now - uses.length - waiting);
  const wishes = targets.map(({ resource, target, perTask }) => {
    const sum = uses.reduce((total, use) => total + (use[FIELDS[resource]] ?? 0), 0);
    const needed = sum / perTask;
    const usedPerTask = Math.round(sum / uses.length / perTask * target);
    const verb = resource === "requests" ? "are" : "is";
    const use = amountText(resource, usedPerTask);
    const wish = amountText(resource, target);
    const why = `${resource} ${verb} at ${use}, target ${wish}`;
    const isNear = (count: number) => Math.abs(count / now - 1) <= TOLERANCE;
    if (needed > now) return { replicas: isNear(needed) ? now : Math.ceil(needed), why };
    const down = needed + unknown;
    return { replicas: down >= now || isNear(down) ? now : Math.max(1, Math.ceil(down)), why };
  });
  const { replicas, why } = wishes.reduce((most, wish) =>
    wish.replicas > most.replicas ? wish : most
  );
  if (unmeasured.length === 0) return { replicas, why };
  // The service also scales on a figure that is unknown, so do not scale down.
  return { replicas: Math.max(now, replicas), why: [why, ...unmeasured].join("; ") };
}

function whyUnknown({ resource }: Target, { uses, unrequested }: Load): string | undefined {
  if (resource === "requests") return unrequested;
  return resource === "memory" && uses.some(({ memory }) => memory === undefined)
    ? "the memory of its tasks is unknown: turn on the memory cgroup of their nodes"
    : undefined;
}

function scaled(service: Service, replicas: number, why: string, nowMs: number): Service {
  const from = replicasOf(service.Spec);
  return {
    ...service,
    // Only the replica count changes. SpecVersion and PreviousSpec stay, so that no rollout begins
    // and a rollback returns to the user's previous spec.
    Spec: { ...service.Spec, Mode: { Replicated: { Replicas: replicas } } },
    Scaling: {
      State: "scaled",
      Reason: why,
      CheckedAt: timeText(nowMs),
      ChangedAt: timeText(nowMs),
      Change: `from ${from} to ${replicas} replicas: ${why}`,
    },
  };
}

/** The service with a new state and reason, or undefined if no write is needed. */
function remarked(
  service: Service,
  remark: Pick<ScalingStatus, "State" | "Reason">,
  nowMs: number,
): Service | undefined {
  const { Scaling: stored } = service;
  const isFresh = nowMs - timeMs(stored?.CheckedAt) < REFRESH_MS;
  if (stored?.State === remark.State && (stored.Reason === remark.Reason || isFresh)) {
    return undefined;
  }
  return { ...service, Scaling: { ...stored, ...remark, CheckedAt: timeText(nowMs) } };
}
