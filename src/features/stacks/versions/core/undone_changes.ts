/** Warns before a deployment undoes an edit that `edits.ts` has recorded. */
import { composeNameOf } from "@/src/core/stack/plan/compose_keys.ts";
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { type FieldChange, type FileEdits, isDirect, WHOLE_SERVICE } from "./edits.ts";
import { withoutAllow } from "@/src/model/domains/replayed_spec.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { EVERYBODY } from "@/src/model/networks/address_lists.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/**
 * One warning for each change made elsewhere that a deployment undoes. Any deployment can undo a
 * direct change. Only a deployment from the person's own files (`fromFiles`) can undo an edit of
 * the stored file, because all others start from that file.
 */
export function undoneChanges(
  view: View,
  { plan, current, fromFiles }: {
    readonly plan: StackPlan;
    readonly current: Version | undefined;
    readonly fromFiles: boolean;
  },
): string[] {
  // After the removal of all services, to create them again undoes nothing.
  if (!current || servicesOf(view, current.Stack).length === 0) return [];
  const warnings = Object.entries(editsOf(plan)).flatMap(([name, fields]) =>
    (view.get("edit", name)?.Changes ?? [])
      .filter((change) => fields.includes(change.Field) && (fromFiles || isDirect(change)))
      .filter(({ Field }) => !keepsProtection(plan, name, Field))
      .map((change) => undoWarning(view, name, change))
  );
  // Several fields can have one name, such as a port and its address.
  return [...new Set(warnings)];
}

function keepsProtection(plan: StackPlan, service: string, field: string): boolean {
  const planned = plan.services.find(({ name }) => name === service);
  return !!planned?.current && onlyOmitsProtection(field, planned.current.Spec, planned.spec);
}

/** The fields that a plan changes. */
export function editsOf(plan: StackPlan): FileEdits {
  const ofPlanned = plan.services.map(({ name, current, changes }) => {
    const fields = current ? changes.map(({ field }) => field) : [WHOLE_SERVICE];
    return [name, fields];
  });
  const ofRemoved = plan.gone.map(({ Spec }) => [Spec.Name, [WHOLE_SERVICE]]);
  return Object.fromEntries([...ofPlanned, ...ofRemoved]);
}

function undoWarning(view: View, service: string, { Field, Author, Version }: FieldChange): string {
  const ofWholeService = view.byName("service", service) ? "added it" : "removed it";
  const action = Field === WHOLE_SERVICE ? ofWholeService : `changed ${composeNameOf(Field)}`;
  const where = Version ? ` in version ${Version}` : "";
  return `service ${service}: ${Author} has ${action}${where}, and this deployment undoes that`;
}

/**
 * Whether the change of `field` from `current` to `next` only leaves out a login or an `allow=`.
 * That undoes no edit, because these stay.
 */
function onlyOmitsProtection(
  field: string,
  current: ServiceSpec,
  next: ServiceSpec,
): boolean {
  if (field.endsWith(LOGINS_LABEL)) return ownLabel(next.Labels, LOGINS_LABEL) === undefined;
  if (!field.endsWith(DOMAIN_LABEL)) return false;
  const before = entriesOf(current);
  const after = entriesOf(next);
  const isKept = (entry: string): boolean =>
    after.includes(entry) ||
    !entry.includes(`allow=${EVERYBODY}`) && after.includes(withoutAllow(entry));
  return before.length === after.length && before.every(isKept);
}

const entriesOf = ({ Labels }: ServiceSpec): string[] =>
  ownLabel(Labels, DOMAIN_LABEL)?.split(/\s+/).filter(Boolean) ?? [];
