import { newId } from "../../base/ids.ts";
import type { Logger } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import { Allocator, isNearlyFull } from "../../core/allocator/allocator.ts";
import { concernsEnforcer, enforce } from "../../core/orchestrator/enforcer.ts";
import { orchestrate } from "../../core/orchestrator/orchestrate.ts";
import { reap } from "../../core/orchestrator/reaper.ts";
import { isGone, isLive } from "../../core/orchestrator/slots.ts";
import { forgetSuperseded } from "../../core/orchestrator/superseded.ts";
import { mustLeaveData } from "../../core/data/jobs/switching.ts";
import { Scheduler } from "../../core/scheduler/scheduler.ts";
import { rotateRoot, type RotationTools } from "../../core/pki/root_rotation.ts";
import { memberNames } from "../../model/services/sharing.ts";
import type { Config } from "../../model/files/config.ts";
import { yieldSubnets } from "../../core/control/yield_subnet.ts";
import { fileIds, type FileKind, isSuperseded } from "../../model/files/file_versions.ts";
import { excessEntries, MAX_AUDIT_ENTRIES } from "../../model/cluster/audit.ts";
import type { Secret } from "../../model/files/secret.ts";
import { globalServices, tasksOnNetwork } from "../../model/relations.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Applied, View } from "../../model/view.ts";
import type { Reconciler } from "./control_loop.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { placeOfSlot, placeOn } from "../../core/data/location/places.ts";
import { holdOf, type Task } from "../../model/tasks/task.ts";
import type { Volume, VolumePlace } from "../../model/data/volume.ts";
import { switchSubnet } from "../../core/orchestrator/next_subnet.ts";
import { reservationOf } from "../../core/data/jobs/reservation.ts";
import { hasUnknownPorts } from "../../model/ports/exposure.ts";
import { isSameJson } from "../../base/same_json.ts";

/** The tables that {@link serviceKeys} looks at. */
const SERVICE_TABLES = ["service", "task", "node", "cluster"] as const;

/** Ids of the services that a change may affect. */
function* serviceKeys(change: Applied, view: View): Iterable<string> {
  if (change.table === "service") yield change.object.ID;
  else if (change.table === "task") {
    if (change.object.ServiceID) yield change.object.ServiceID;
  } else if (change.table === "node") yield* servicesAffectedBy(change, view);
  else if (change.table === "cluster") yield* allServices(view);
}

/**
 * Ids of the services that a node's change may affect. Only global services tell `ready` from
 * `unknown`, so the nodes that reconnect to a new leader cause no pass over the other services.
 */
function* servicesAffectedBy({ object, previous }: Applied<"node">, view: View): Iterable<string> {
  if (!previous || isGone(object) !== isGone(previous) || concernsEnforcer(object, previous)) {
    for (const task of view.tasksOfNode(object.ID)) if (task.ServiceID) yield task.ServiceID;
  } else if (object.Status.State === previous.Status.State) return;
  for (const { ID } of globalServices(view)) yield ID;
}

/** Ids of the services that share namespaces or volumes of the changed service or task. */
function membersAffectedBy(change: Applied, view: View): string[] {
  const owner = change.table === "task"
    ? view.get("service", change.object.ServiceID ?? "")
    : change.table === "service"
    ? change.previous ?? change.object
    : undefined;
  return memberNames(owner?.Spec ?? {}).flatMap((name) => view.byName("service", name)?.ID ?? []);
}

/** Ids of the services with tasks on a network that is about to get another subnet. */
function* servicesLosingAddresses(
  { object, previous }: Applied<"network">,
  view: View,
): Iterable<string> {
  if (!object.Next || previous?.Next) return;
  for (const { ServiceID } of tasksOnNetwork(view, object.ID)) if (ServiceID) yield ServiceID;
}

/** All services, including removed ones that still have tasks. */
function* allServices(view: View): Iterable<string> {
  const seen = new Set<string>();
  for (const service of view.all("service")) seen.add(service.ID);
  for (const task of view.all("task")) if (task.ServiceID) seen.add(task.ServiceID);
  yield* [...seen].sort();
}

export function orchestratorReconciler(random: Random): Reconciler {
  return {
    name: "orchestrator",
    decidesEarly: true,
    tables: [...SERVICE_TABLES, "network"],
    allKeys: allServices,
    *keysOf(change, view) {
      if (change.table === "network") return yield* servicesLosingAddresses(change, view);
      yield* serviceKeys(change, view);
      yield* membersAffectedBy(change, view);
    },
    reconcile: (view, key, nowMs) => orchestrate({ view, nowMs, newId: () => newId(random) }, key),
  };
}

export function reaperReconciler(random: Random): Reconciler {
  return {
    name: "task reaper",
    tables: SERVICE_TABLES,
    allKeys: allServices,
    *keysOf(change, view) {
      // Skip updates of live tasks. Such updates are the most frequent changes, and they never give
      // the reaper anything to remove.
      if (change.table === "task" && change.op === "update" && isLive(change.object)) return;
      yield* serviceKeys(change, view);
    },
    reconcile: (view, key, nowMs) => reap({ view, nowMs, newId: () => newId(random) }, key),
  };
}

export function enforcerReconciler(random: Random): Reconciler {
  return {
    name: "constraint enforcer",
    tables: ["volume", "task", "node", "service", "cluster"],
    allKeys: (view) => [...view.all("node")].map(({ ID }) => ID).sort(),
    *keysOf(change, view) {
      const job = change.table === "volume" ? reservationOf(change.object) : undefined;
      // A restore also stops its slots' tasks on other nodes.
      if (job?.Stops) yield* job.Slots ? [...view.all("node")].map(({ ID }) => ID) : job.Stops;
      if (change.table === "volume" && concernsItsTasks(change.object, change.previous)) {
        for (const { NodeID } of change.object.Places) yield NodeID;
      }
      if (change.table === "task" && holdOf(change.object.Status)) yield change.object.NodeID!;
      // A task can be assigned just before a move, backup or restore makes its volume unusable.
      // Run the enforcer for the task's node again, so that the task does not start.
      if (change.table === "task" && change.object.Status.State === "assigned") {
        if (mustLeaveData(view, change.object)) yield change.object.NodeID!;
      }
      // The end of the last task with lost data stops the users of the intact rest.
      if (change.table === "task" && hasEndedWithoutData(view, change.object)) {
        yield change.object.NodeID!;
      }
      yield* nodesThatMayClose(change, view);
      if (change.table !== "node" || change.op === "remove") return;
      if (concernsEnforcer(change.object, change.previous)) yield change.object.ID;
    },
    reconcile: (view, key, nowMs) => enforce({ view, nowMs, newId: () => newId(random) }, key),
  };
}

/** The nodes on which a service may no longer be open: after a new label, and after the migration. */
function nodesThatMayClose({ table, object, previous }: Applied, view: View): string[] {
  if (table === "cluster" && object.Founder && !previous?.Founder) {
    return [...view.all("node")].map(({ ID }) => ID);
  }
  if (table !== "service" || !previous || !hasUnknownPorts(view, object)) return [];
  if (isSameJson(object.Spec.Labels, previous.Spec.Labels)) return [];
  return [...view.tasksOfService(object.ID)].flatMap(({ NodeID }) => NodeID ?? []);
}

function hasEndedWithoutData(view: View, task: Task): boolean {
  return !isLive(task) &&
    dataNames(task).some((name) => placeOn(view.get("volume", name), task.NodeID ?? "")?.GoneAt);
}

/** Whether data is lost or being replaced, or a slot has got data on another node. */
function concernsItsTasks({ Places }: Volume, before: Volume | undefined): boolean {
  const isMoved = ({ NodeID, Users = [] }: VolumePlace) =>
    Users.some(({ Slot }) => (placeOfSlot(before, Slot)?.NodeID ?? NodeID) !== NodeID);
  return Places.some((place) => place.Adopting || place.GoneAt || isMoved(place));
}

const EVERYTHING = "all";

/**
 * Assigns tasks to nodes. The scheduler keeps an in-memory record of the tasks on each node. The
 * record is rebuilt from the store whenever the control loop calls `allKeys`, which happens when
 * the leader starts and then periodically.
 */
export function schedulerReconciler(): Reconciler {
  const scheduler = new Scheduler();
  return {
    name: "scheduler",
    decidesEarly: true,
    canTakeBack: Scheduler.canTakeBack,
    tables: ["node", "task", "service", "volume", "cluster", "stack"],
    allKeys: (view) => {
      scheduler.resync(view);
      return [EVERYTHING];
    },
    keysOf: (change) => scheduler.apply([change]) ? [EVERYTHING] : [],
    reconcile: (view, _key, nowMs) => scheduler.schedule(view, nowMs),
  };
}

/**
 * The warning that a network is nearly full is logged only once. It can be logged again after the
 * network's address usage has dropped below this fraction of its capacity.
 */
const CALM_AT = 0.75;

/**
 * Assigns addresses on overlay networks. The allocator keeps an in-memory record of the addresses
 * in use. The control loop calls `allKeys` periodically. Each call rebuilds the record from the
 * store, and logs an error if the old record was wrong.
 */
export function allocatorReconciler(logger: Logger): Reconciler {
  const allocator = new Allocator();
  const warned = new Set<string>();
  const calm = (id: string) => {
    if (warned.delete(id)) logger.faults?.end("addresses-low");
  };
  let begun = false;
  return {
    name: "allocator",
    decidesEarly: true,
    canTakeBack: Allocator.canTakeBack,
    tables: ["network", "service", "task", "node"],
    allKeys: (view) => {
      const wrong = begun ? allocator.audit(view) : [];
      begun = true;
      if (wrong.length > 0) {
        logger.log("error", "the allocator had lost track of addresses; it starts over", {
          count: wrong.length,
          first: wrong[0]!,
        });
      }
      allocator.resync(view);
      return [EVERYTHING];
    },
    keysOf: (change) => allocator.apply(change) ? [EVERYTHING] : [],
    reconcile: (view, _key, nowMs) => {
      for (const usage of allocator.changedUsages(view)) {
        const { network, used, nodes, capacity } = usage;
        if (used < CALM_AT * capacity) calm(network.ID);
        if (!isNearlyFull(usage) || warned.has(network.ID)) continue;
        warned.add(network.ID);
        logger.log("warn", `network ${network.Spec.Name} is running out of addresses`, {
          network: network.ID,
          used,
          nodes,
          capacity,
        });
      }
      // A pass runs at least once a minute, so the fault lasts as long as the shortage.
      for (const id of warned) {
        const network = view.get("network", id);
        if (network) logger.faults?.note("addresses-low", network.Spec.Name);
        else calm(id);
      }
      const { changes, names } = yieldSubnets(view, allocator.allocate(view, nowMs), nowMs);
      if (names.length > 0) logger.faults?.note("subnet-changed", names.join(", "));
      return { changes };
    },
  };
}

export function nextSubnetReconciler(): Reconciler {
  /** Ids of the networks that wait for their tasks to stop. Usually there is none. */
  const waiting = new Set<string>();
  return {
    name: "renumbering",
    tables: ["network", "task", "node"],
    allKeys: (view) => [...view.all("network")].filter(({ Next }) => Next).map(({ ID }) => ID),
    keysOf: (change) =>
      change.table === "network" && change.object.Next ? [change.object.ID] : waiting,
    reconcile(view, key, nowMs) {
      if (view.get("network", key)?.Next) waiting.add(key);
      else waiting.delete(key);
      return switchSubnet(view, key, nowMs);
    },
  };
}

/**
 * How long an old version of a secret or config is kept after its last use. The delay is for
 * `docker stack rm`, which lists a stack's objects and then removes them one by one, services
 * first. The command would report an error if a listed secret or config had disappeared in the
 * meantime.
 */
const KEEP_UNUSED_MS = 20_000;

/**
 * Removes old versions of secrets and configs that are no longer used. While there are no old
 * versions, store changes do not trigger this reconciler.
 */
export function supersededReconciler(): Reconciler {
  const waiting = new Map<string, { kind: FileKind; id: string }>();
  /**
   * For each old version, the time in milliseconds at which this leader first noticed that it is
   * unused.
   */
  const unusedSince = new Map<string, number>();
  const note = (kind: FileKind, object: Secret | Config) => {
    if (isSuperseded(object)) waiting.set(`${kind} ${object.ID}`, { kind, id: object.ID });
  };
  return {
    name: "old versions",
    tables: ["secret", "config", "service", "task"],
    allKeys(view) {
      waiting.clear();
      for (const kind of ["secret", "config"] as const) {
        for (const object of view.all(kind)) note(kind, object);
      }
      for (const key of unusedSince.keys()) if (!waiting.has(key)) unusedSince.delete(key);
      return waiting.keys();
    },
    keysOf({ op, table, object }) {
      if (table === "secret" || table === "config") {
        const key = `${table} ${object.ID}`;
        if (op !== "remove") note(table, object);
        else if (waiting.delete(key)) unusedSince.delete(key);
      }
      if (waiting.size === 0) return [];
      if (table !== "task") return [...waiting.keys()];
      if (op !== "remove" && !isTerminal(object.Status.State)) return [];
      return [...waiting]
        .filter(([, { kind, id }]) => fileIds(object.Spec.ContainerSpec, kind).includes(id))
        .map(([key]) => key);
    },
    reconcile(view, key, nowMs) {
      const found = waiting.get(key);
      const changes = found ? forgetSuperseded(view, found.kind, found.id) : [];
      if (changes.length === 0) {
        unusedSince.delete(key);
        return { changes };
      }
      const since = Math.min(unusedSince.get(key) ?? nowMs, nowMs);
      unusedSince.set(key, since);
      const dueMs = since + KEEP_UNUSED_MS;
      return dueMs <= nowMs ? { changes } : { changes: [], wakeAtMs: dueMs };
    },
  };
}

/**
 * Removes an attachment task once its container or its node is gone. An attachment task connects a
 * user's standalone container to a network. Unlike other ended tasks, attachment tasks are not kept
 * as history.
 */
export function attachmentReconciler(): Reconciler {
  const isAttachment = (task: Task) => task.Spec.NetworkAttachmentSpec !== undefined;
  return {
    name: "attachment reaper",
    tables: ["task"],
    *allKeys(view) {
      for (const task of view.all("task")) if (isAttachment(task)) yield task.ID;
    },
    *keysOf({ op, table, object }) {
      if (table === "task" && op !== "remove" && isAttachment(object)) yield object.ID;
    },
    reconcile: (view, key) => {
      const task = view.get("task", key);
      const over = task !== undefined &&
        (isTerminal(task.Status.State) || view.get("node", task.NodeID ?? "") === undefined);
      return { changes: over ? [{ op: "remove", table: "task", id: task.ID }] : [] };
    },
  };
}

/**
 * Completes a rotation of the root CA. If the rotation was cancelled, replaces the certificates
 * that the new root had already signed.
 */
export function rootRotationReconciler(tools: RotationTools, logger: Logger): Reconciler {
  return {
    name: "root rotation",
    tables: ["cluster", "node"],
    allKeys: () => [EVERYTHING],
    *keysOf({ op, table, object, previous }) {
      if (table === "cluster") yield EVERYTHING;
      if (table !== "node") return;
      const same = op === "update" && object.Status.State === previous?.Status.State &&
        object.RenewCertificate === previous.RenewCertificate &&
        object.CertificateIssuer === previous.CertificateIssuer &&
        object.Description?.TLSInfo?.CertIssuerPublicKey ===
          previous.Description?.TLSInfo?.CertIssuerPublicKey;
      if (!same) yield EVERYTHING;
    },
    reconcile: (view, _key, nowMs) => {
      const step = rotateRoot(view, nowMs, tools);
      if (step.changes.some(({ table }) => table === "cluster")) {
        logger.log("info", "every node has its certificate from the new root; the old one goes");
      }
      return step;
    },
  };
}

/**
 * The number of entries by which the audit log may exceed its limit. This slack avoids trimming the
 * log after every new entry.
 */
const AUDIT_SLACK = 100;

/** Limits the length of the audit log. */
export function auditReconciler(): Reconciler {
  const isTooLong = (view: View) => view.count("audit") >= MAX_AUDIT_ENTRIES + AUDIT_SLACK;
  return {
    name: "audit reaper",
    tables: ["audit"],
    allKeys: () => [EVERYTHING],
    keysOf: ({ op }, view) => op === "create" && isTooLong(view) ? [EVERYTHING] : [],
    reconcile: (view) => {
      if (!isTooLong(view)) return { changes: [] };
      const oldest = excessEntries([...view.all("audit")]);
      return { changes: oldest.map(({ ID }) => ({ op: "remove", table: "audit", id: ID })) };
    },
  };
}
