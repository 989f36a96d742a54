/** Checks a change of one domain, and makes the service's new labels. It stores nothing. */
import { bad, FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { parseDomain } from "@/src/model/domains/domain.ts";
import { DOMAIN_LABEL, freeDomains, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { EVERYBODY, PRIVATE } from "@/src/model/networks/address_lists.ts";
import type { Service } from "@/src/model/services/service.ts";
import { checkIsNoClone, cloneOf } from "@/src/model/stacks/clone.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { View } from "@/src/model/view.ts";
import {
  type DomainChange,
  type DomainRequest,
  entryOf,
  withEntry,
} from "../model/domain_change.ts";
import { accessOf } from "../model/local_names.ts";

const MIN_PASSWORD_CHARS = 8;
/** The proxy's C library takes 256 bytes, and a character has up to four. */
const MAX_PASSWORD_CHARS = 64;

/** Whether the dashboard can change this domain of the service. */
export const canChange = (view: View, { Spec: { Labels } }: Service, name: string): boolean =>
  !Labels?.[REPO_LABEL] && !cloneOf(view, Labels?.[STACK_LABEL]) &&
  entryOf(ownLabel(Labels, DOMAIN_LABEL) ?? "", name) !== undefined;

/** @throws FleetError invalid */
export function checkNewLogin({ Name, Password }: NonNullable<DomainRequest["Login"]>): void {
  if (!/^[\p{L}\d_.@+-]{1,100}$/u.test(Name)) {
    bad("the login needs a name of letters, digits and _ . @ + - only, such as ann");
  }
  const { length } = [...Password];
  if (length < MIN_PASSWORD_CHARS || length > MAX_PASSWORD_CHARS || /\p{Cc}/u.test(Password)) {
    bad(`choose a password of ${MIN_PASSWORD_CHARS} to ${MAX_PASSWORD_CHARS} printable characters`);
  }
}

/**
 * @param Logins the new label with the logins, if it changes
 * @throws FleetError conflict, invalid, not-found
 */
export function planDomainChange(
  view: View,
  service: Service,
  request: DomainRequest,
  Logins: string | undefined,
): DomainChange {
  const { Name: serviceName, Labels } = service.Spec;
  const { Former, Name } = request;
  checkIsNoClone(view, Labels?.[STACK_LABEL] ?? "", "has only its own address");
  const label = ownLabel(Labels, DOMAIN_LABEL);
  if (label === undefined && service.Domains?.length) {
    const text = `${serviceName} has its domains from labels for Traefik: change their rule`;
    throw new FleetError("conflict", text);
  }
  const formerEntry = Former === undefined ? undefined : entryOf(label ?? "", Former);
  if (Former !== undefined && formerEntry === undefined) {
    throw new FleetError("not-found", `${serviceName} has no domain ${Former}: see the list`);
  }
  const isRemoval = Former !== undefined && Name === undefined;
  const Entry = isRemoval ? undefined : newEntry(request, formerEntry);
  const Domains = withEntry(label ?? "", { Former, Entry });
  const spec = { ...service.Spec, Labels: withOwnLabel(Labels, DOMAIN_LABEL, Domains) };
  const [taken] = freeDomains(view, spec, service.ID).taken;
  if (taken) throw new FleetError("conflict", `${taken}: choose another name`);
  if (Labels?.[REPO_LABEL]) throw commitByHand(service, { Domains, Logins });
  // The app's file may have a variable for an entry that stays as it is.
  return Entry === formerEntry ? { Domains, Logins } : { Former, Entry, Domains, Logins };
}

/** The entry keeps the options of the former one, such as `sticky`. */
function newEntry({ Name = "", Port, IsPrivate }: DomainRequest, former = ""): string {
  const typed = Name.trim().replace(/^https?:\/\/|\/$/g, "");
  const port = Port?.trim() ?? /^[^,]*:(\d+)/.exec(former)?.[1] ?? "";
  if (typed === "") bad("enter a name, such as photos.example.com");
  if (!/^\d{0,5}$/.test(port)) bad(`"${port}" is not a port: use a whole number from 1 to 65535`);
  const [address = "", ...typedOptions] = typed.split(",");
  const { Host } = parseDomain(address);
  const options = [...former.split(",").slice(1), ...typedOptions];
  const place = port === "" ? address : `${address}:${port}`;
  if (IsPrivate === undefined) return [place, ...options].join(",");
  // A domain keeps its allowed addresses until a label names others.
  const [usual = EVERYBODY] = accessOf({ Host }) ?? [];
  const others = options.filter((option) => !option.startsWith("allow="));
  return [place, ...others, `allow=${IsPrivate ? PRIVATE : usual}`].join(",");
}

function commitByHand({ Spec }: Service, { Domains, Logins }: DomainChange): FleetError {
  const lines = Object.entries({ [DOMAIN_LABEL]: Domains, [LOGINS_LABEL]: Logins })
    .flatMap(([key, value]) =>
      value === undefined ? [] : `${key}: "${value.split("$").join("$$")}"`
    );
  const text = `${Spec.Name} comes from Git: commit ${lines.join(" and ")} under its deploy.labels`;
  return new FleetError("conflict", text);
}
