import { FleetError } from "../../base/errors.ts";
import type { Audit } from "../../model/cluster/audit.ts";
import { timeText } from "../../model/meta.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { type Objects, schemasOf, type TableName } from "../../model/objects.ts";
import { taskName } from "../../model/tasks/task.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { Asker, ControlContext } from "./context.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "./methods.ts";
import { perform } from "./perform.ts";
import { type ChangesOf, controlFeatures } from "./feature.ts";

/** Messages are truncated to this many characters, because a refusal can quote a whole spec. */
const MAX_SENTENCE = 500;
const MAX_ACTOR = 200;

/** Performs a control method and records its caller in the same transaction. */
export function performAudited<M extends ControlMethod>(
  context: ControlContext,
  method: M,
  args: ControlArgs<M>,
  asker: Asker,
): ControlResult<M> {
  const isEdit = method === "service.update" || method === "service.remove";
  const service = isEdit && context.tx.get("service", (args as { id: string }).id);
  const result = performNoted(context, method, args, asker);
  if (service) {
    for (const one of controlFeatures(context.tx)) {
      one.afterEdit?.(context.tx, service, asker.actor);
    }
  }
  return result;
}

/** Performs a method as a part of another one. Without `asker`, the audit log gets no entry. */
export function performNoted<M extends ControlMethod>(
  context: ControlContext,
  method: M,
  args: ControlArgs<M>,
  asker: Asker | undefined,
): ControlResult<M> {
  if (!asker) return perform(context, method, args);
  const before = subjectOf(context.tx, method, args);
  const changesSince = watchChanges(context.tx, typeOf(method), before.id);
  const result = perform(context, method, args, asker);
  const id = before.id ?? (result as { id?: string } | null)?.id;
  const subject = id === undefined ? before : { ...before, id, changes: changesSince(id) };
  note(context, method, subject, asker);
  return result;
}

const typeOf = (method: string): string => method.split(".", 1)[0]!;

/** Remembers an object. The result says what has changed since, if a feature has words for that. */
function watchChanges(view: View, type: string, id = ""): (id: string) => string {
  const table = type as TableName;
  const [describe] = controlFeatures(view).flatMap(({ changesOf }) => changesOf?.[table] ?? []);
  if (!describe) return () => "";
  const before = view.get(table, id);
  return (id) => {
    const after = view.get(table, id);
    return before || after ? (describe as ChangesOf<unknown>)(before, after).join(", ") : "";
  };
}

/** Records a change of an object that no control method has made. */
export const auditAction = (
  context: ControlContext,
  action: string,
  id: string,
  asker: Asker,
): void => note(context, action, subjectOf(context.tx, action, { id }), asker);

/**
 * Writes an audit log entry for a refused request. The request can be a control call or another
 * operation, such as a stack deployment.
 */
export function auditRefusal(
  context: ControlContext,
  method: ControlArgs<"access.refuse">["method"],
  args: unknown,
  asker: Asker,
  refusal: string,
): void {
  note(context, method, subjectOf(context.tx, method, args), asker, refusal);
}

/**
 * Whether an error belongs in the audit log. Refusals do; transient failures such as `unavailable`
 * do not.
 */
export function isRefusal(error: unknown): error is FleetError {
  return error instanceof FleetError &&
    ["invalid", "not-found", "conflict", "forbidden", "unauthorized"].includes(error.kind);
}

interface Subject {
  readonly id?: string;
  readonly name?: string;
  readonly version?: number;
  readonly changes?: string;
}

function note(
  { tx, nowMs, newId }: ControlContext,
  method: string,
  { id, name, version, changes }: Subject,
  { actor, via }: Asker,
  refusal?: string,
): void {
  const time = timeText(nowMs);
  const entry: Audit = {
    ID: newId(),
    Version: { Index: 0 },
    CreatedAt: time,
    UpdatedAt: time,
    Actor: actor.slice(0, MAX_ACTOR),
    ...(via ? { Via: via } : {}),
    Action: method,
    ObjectType: typeOf(method),
    ...(id ? { ObjectID: id } : {}),
    ...(name ? { ObjectName: name.slice(0, MAX_SENTENCE) } : {}),
    ...(version === undefined ? {} : { From: version }),
    ...(changes ? { Changes: changes.slice(0, MAX_SENTENCE) } : {}),
    ...(refusal === undefined ? {} : { Refusal: refusal.slice(0, MAX_SENTENCE) }),
  };
  tx.create("audit", entry);
}

/**
 * Describes the object that a call targets, in its state before the call. The description never
 * contains the object's data or keys.
 */
function subjectOf(view: View, method: string, args: unknown): Subject {
  const given = args as {
    id?: string;
    name?: string;
    taskId?: string;
    networkId?: string;
    serviceId?: string;
    spec?: { Name?: string };
  };
  const type = typeOf(method);
  const [named] = controlFeatures(view).flatMap(({ audited }) => audited?.[type] ?? []);
  if (named === "name" || type === "job") {
    return given.name === undefined ? {} : { id: given.name, name: given.name };
  }
  if (type === "cluster" || type === "policy" || named === "cluster") {
    const cluster = clusterOf(view);
    return cluster ? { id: cluster.ID, name: "cluster", version: cluster.Version.Index } : {};
  }
  const table = type === "rebalance" ? "service" : type === "terminal" ? "task" : type;
  const id = given.id ?? given.networkId ?? given.taskId ?? given.serviceId;
  if (id === undefined || !Object.hasOwn(schemasOf(view.features), table)) {
    return given.spec?.Name ? { name: given.spec.Name } : id === undefined ? {} : { id };
  }
  const object = view.get(table as TableName, id);
  if (!object) return { id };
  return { id, name: nameOf(table as TableName, object), version: object.Version.Index };
}

function nameOf(table: TableName, object: Objects[TableName]): string {
  if (table === "node") return nodeName(object as Objects["node"]);
  if (table === "task") return taskName(object as Objects["task"]);
  return (object as Objects["service"]).Spec?.Name ?? "";
}
