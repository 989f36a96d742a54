import type { Context } from "hono";
import { FleetError } from "../../base/errors.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import { taskName } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { checkStackName } from "../../core/stack/naming.ts";

/** Whether an object has this name. Nodes match by host name and by a name that a user set. */
function isCalled(table: TableName, object: Objects[TableName], name: string): boolean {
  if (table === "node") {
    const { Description, Spec } = object as Objects["node"];
    return Description?.Hostname === name || Spec.Name === name;
  }
  if (table === "task") return taskName(object as Objects["task"]) === name;
  return (object as Objects["service"]).Spec.Name === name;
}

/**
 * A node that has left releases its host name, and another machine may take that name. This
 * function drops the nodes that match `name` only by a released host name. If no node would remain,
 * it returns `found` unchanged.
 */
function withoutLeft<T extends TableName>(found: Objects[T][], name: string): Objects[T][] {
  const here = found.filter((object) => {
    const { HostnameReleased, Spec } = object as Partial<Objects["node"]>;
    return !HostnameReleased || Spec?.Name === name;
  });
  return here.length > 0 ? here : found;
}

/**
 * Finds an object by full id, then by name, then by the beginning of its id.
 * @throws FleetError not-found, or invalid if several objects match, with Docker's messages
 */
export function lookUp<T extends TableName>(view: View, table: T, reference: string): Objects[T] {
  const exact = view.get(table, reference);
  if (exact) return exact;
  const named: Objects[T][] = [];
  const prefixed: Objects[T][] = [];
  for (const object of view.all(table)) {
    if (isCalled(table, object, reference)) named.push(object);
    if (reference !== "" && object.ID.startsWith(reference)) prefixed.push(object);
  }
  const found = named.length > 0 ? withoutLeft(named, reference) : prefixed;
  if (found.length === 1) return found[0]!;
  if (found.length > 1) {
    throw new FleetError(
      "invalid",
      `${table} ${reference} is ambiguous (${found.length} matches found)`,
    );
  }
  throw new FleetError("not-found", `${table} ${reference} not found`);
}

/** The object that the `:id` of a request's path names. */
export async function objectOf<T extends TableName>(c: Context, backend: Backend, table: T) {
  return (await backend.read((view) => lookUp(view, table, c.req.param("id")!))).value;
}

/** The stack's name in a route's path. @throws FleetError invalid */
export function stackIn(c: Context): string {
  const stack = c.req.param("stack") ?? "";
  checkStackName(stack);
  return stack;
}
