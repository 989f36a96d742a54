import { PRIVATE } from "../../../model/address_lists.ts";
import type { ListedDomain } from "./listed_domain.ts";

/** Who can open a domain, for lists. */
export function openTo({ Allow, HasLogin }: ListedDomain): string {
  const who = Allow?.map((entry) => entry === PRIVATE ? "private addresses" : entry).join(", ");
  return `${who ?? "everybody"}${HasLogin ? ", with a login" : ""}`;
}
