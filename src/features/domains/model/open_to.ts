import { PRIVATE } from "../../../model/address_lists.ts";
import type { ListedDomain } from "./listed_domain.ts";

/** Who can open a domain, as the items of a list. */
export const openTo = ({ Allow = ["everybody"], HasLogin }: ListedDomain): string[] => [
  ...Allow.map((entry) => entry === PRIVATE ? "private addresses" : entry),
  ...HasLogin ? ["with a login"] : [],
];
