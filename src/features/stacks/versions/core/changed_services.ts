/**
 * Tells which services a rollback or a direct change has made differ from a version of their stack.
 */
import { composeNameOf } from "@/src/core/stack/plan/compose_keys.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { currentDeployment } from "../model/stack_lookups.ts";
import type { Version } from "../../records/model/stack.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { type FieldChange, isDirect, WHOLE_SERVICE } from "./edits.ts";

/** Sentences about the services that are not as the stack's newest version has left them. */
export function differencesOf(view: View, { Stack, Parts }: Version): string[] {
  if (servicesOf(view, Stack).length === 0) return [];
  return (Parts?.Services ?? []).flatMap(({ Name }) => differencesOfService(view, Stack, Name));
}

function differencesOfService(view: View, stack: string, name: string): string[] {
  const direct = directChanges(view, name);
  const service = view.byName("service", name);
  if (!service) {
    const last = direct.at(-1);
    return last ? [`${last.Author} has removed ${name}`] : [];
  }
  const ofFields = direct.filter(({ Field }) => Field !== WHOLE_SERVICE);
  if (ofFields.length === 0 && wasRolledBack(view, stack, service)) {
    return [`${name} was rolled back`];
  }
  return [...Map.groupBy(ofFields, ({ Author }) => Author)].map(([author, changes]) => {
    const keys = new Set(changes.map(({ Field }) => composeNameOf(Field)));
    return `${author} has changed ${[...keys].join(", ")} of ${name}`;
  });
}

function wasRolledBack(view: View, stack: string, service: Service): boolean {
  if (service.UpdateStatus?.State !== "rollback_completed") return false;
  const deployed = currentDeployment(view, stack)?.Services ?? [];
  return deployed.some(({ ID, State }) => ID === service.ID && State === "rolled-back");
}

/**
 * The ids of the services that a version has changed or failed on, and nobody has changed since.
 */
export function deployedBy(view: View, version: Version): string[] {
  return (view.get("deployment", version.ID)?.Services ?? [])
    .filter(({ Changed, State }) => Changed || State === "failed")
    .filter(({ Name }) => directChanges(view, Name).length === 0)
    .map(({ ID }) => ID);
}

const directChanges = (view: View, service: string): FieldChange[] =>
  (view.get("edit", service)?.Changes ?? []).filter(isDirect);
