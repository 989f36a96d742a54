/**
 * Some labels give a service rights: host access and domains. Each has two spellings, `fleet.NAME`
 * and `io.fleet.NAME`. A stored service can have the second one without a check of the person's
 * rights, so it counts only with a value that `Service.CheckedLabels` records. That list also has
 * the checked settings that reach the host.
 */
import { DEVICES_LABEL, PRIVILEGED_LABEL } from "./host_access.ts";
import { otherSpelling, withOwnLabel } from "../labels/own_labels.ts";
import type { Service } from "../services/service.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "../domains/service_domains.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { hostSharing } from "../services/sharing.ts";
import { settingAccesses } from "./setting_access.ts";

type Checked = Pick<Service, "CheckedLabels">;

/** `NAME=VALUE` of each label that gives rights and has only its second spelling. */
function labelEntries(spec: ServiceSpec | undefined): string[] {
  const containerLabels = spec?.TaskTemplate?.ContainerSpec?.Labels;
  return [
    ...secondSpellingEntry(DOMAIN_LABEL, spec?.Labels),
    ...secondSpellingEntry(PRIVILEGED_LABEL, containerLabels),
    ...secondSpellingEntry(DEVICES_LABEL, containerLabels),
  ];
}

function secondSpellingEntry(label: string, labels: ServiceSpec["Labels"] = {}): string[] {
  const second = otherSpelling(label);
  return second in labels && !(label in labels) ? [`${second}=${labels[second]}`] : [];
}

/** `KEY=VALUE` of each setting that reaches the host. */
function settingEntries(spec: ServiceSpec | undefined): string[] {
  const container = spec?.TaskTemplate?.ContainerSpec;
  const settings = settingAccesses(container)
    .map(({ key, detail }) => `${key}=${JSON.stringify(detail)}`);
  return [...settings, ...hostSharing(container ?? {})];
}

/** The labels and settings of a spec that count only after a check. */
function entriesToCheck(spec: ServiceSpec | undefined): string[] {
  return [...labelEntries(spec), ...settingEntries(spec)];
}

/** Whether the spec has settings that reach the host, and all of them have passed the checks. */
export function hasCheckedSettings(spec: ServiceSpec, { CheckedLabels = [] }: Checked): boolean {
  const entries = settingEntries(spec);
  return entries.length > 0 && entries.every((entry) => CheckedLabels.includes(entry));
}

/**
 * Returns the field `CheckedLabels` to store with `spec`, which has passed the checks of rights.
 * `before` is the service before this update. Only a new value becomes checked, because a restart
 * or a change of scale sends the old values without a check. Checked values of the earlier specs
 * stay, for a rollback.
 */
export function checkedLabels(spec: ServiceSpec, before?: Service): Checked {
  const newEntries = entriesToCheck(spec);
  const oldEntries = entriesToCheck(before?.Spec);
  const inUse = [...newEntries, ...oldEntries, ...entriesToCheck(before?.PreviousSpec)];
  const kept = (before?.CheckedLabels ?? []).filter((entry) => inUse.includes(entry));
  const added = newEntries.filter((entry) => !oldEntries.includes(entry));
  const checked = [...new Set([...kept, ...added])];
  return checked.length > 0 || before?.CheckedLabels ? { CheckedLabels: checked } : {};
}

/**
 * The labels of `spec` that have no effect because nobody has checked them. They are returned in
 * the spelling `fleet.NAME`.
 */
export function uncheckedLabels(spec: ServiceSpec, { CheckedLabels = [] }: Checked): string[] {
  return labelEntries(spec).filter((entry) => !CheckedLabels.includes(entry))
    .map((entry) => otherSpelling(entry.slice(0, entry.indexOf("="))));
}

/** The spec from which the service gets its domains: it lacks an unchecked domain label. */
export function withCheckedDomains(spec: ServiceSpec, checked: Checked): ServiceSpec {
  if (!uncheckedLabels(spec, checked).includes(DOMAIN_LABEL)) return spec;
  return { ...spec, Labels: withOwnLabel(withOwnLabel(spec.Labels, DOMAIN_LABEL), LOGINS_LABEL) };
}
