/** A change of one domain in the dashboard: what a person asks for, and the labels that follow. */
import { unlessRefused } from "@/src/base/errors.ts";
import { domainName, parseDomain } from "@/src/model/domains/domain.ts";
import { bool, type Infer, obj, opt, str } from "@/src/model/json.ts";

export const DomainRequest = obj({
  ServiceID: str,
  /** The name of the domain to change or remove. Absent for a new one. */
  Former: opt(str),
  /** As a person has typed it. Absent to remove `Former`. */
  Name: opt(str),
  /** Absent if the port stays as it is. Empty for the default. */
  Port: opt(str),
  /** Absent if the allowed addresses stay as they are. */
  IsPrivate: opt(bool),
  /** Replaces the logins of all domains of the service. */
  Login: opt(obj({ Name: str, Password: str })),
  EndsLogins: opt(bool),
});
export type DomainRequest = Infer<typeof DomainRequest>;

export interface DomainChange {
  readonly Former?: string | undefined;
  /** The entry that takes the place of `Former`, or is added, such as `a.lan:81,sticky`. */
  readonly Entry?: string | undefined;
  /** The whole label with the domains afterwards. It is empty if the last one goes. */
  readonly Domains: string;
  /** The label with the logins, if it changes. */
  readonly Logins?: string | undefined;
}

const entriesIn = (label: string): string[] => label.split(/\s+/).filter(Boolean);

/** The entry of a label that has this domain. */
export const entryOf = (label: string, name: string): string | undefined =>
  entriesIn(label).find((entry) => unlessRefused(() => domainName(parseDomain(entry))) === name);

/** The label with one entry added, replaced or removed. */
export function withEntry(label: string, { Former, Entry }: Omit<DomainChange, "Domains">): string {
  const former = Former === undefined ? undefined : entryOf(label, Former);
  const entries = entriesIn(label).flatMap((entry) => entry === former ? Entry ?? [] : entry);
  return [...entries, ...Former === undefined && Entry ? [Entry] : []].join(" ");
}
