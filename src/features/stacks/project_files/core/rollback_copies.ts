/** Tells what a rollback means for services that mount originals. */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { changedOriginals } from "../model/way_back.ts";

/**
 * A warning for each service that a rollback gives a copy in place of its project's file.
 * @param after the cluster after the rollback
 */
export function olderCopies(view: View, after: View, services: readonly ServicePlan[]): string[] {
  return services.flatMap(({ name }) => {
    const now = view.byName("service", name);
    const next = after.byName("service", name);
    if (!now || !next) return [];
    const paths = changedOriginals(now, next.Spec).map((file) => file.Source);
    if (paths.length === 0) return [];
    const list = paths.join(", ");
    return `service ${name} gets an older copy of ${list}, and sees no edits there until "fleet up" in the project's folder`;
  });
}

/** Whether one original is mounted for both copies, so that a rollback changes no file. */
export function areSameFile(view: View, stack: string, oldId: string, newId: string): boolean {
  return servicesOf(view, stack).some((service) => {
    const files = service.Originals?.Files ?? [];
    const old = files.find((file) => file.CopyID === oldId);
    return files.some((file) => file.Source === old?.Source && file.CopyID === newId);
  });
}
