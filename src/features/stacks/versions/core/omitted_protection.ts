/** A deployment that only leaves out a login or an `allow=` undoes no edit, because these stay. */
import { withoutAllow } from "@/src/model/domains/replayed_spec.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { EVERYBODY } from "@/src/model/networks/address_lists.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/** Whether the change of `field` from `current` to `next` only leaves protection out. */
export function onlyOmitsProtection(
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
