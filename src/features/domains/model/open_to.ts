import { EVERYBODY, LOCAL, PRIVATE } from "@/src/model/networks/address_lists.ts";
import type { ListedDomain } from "./listed_domain.ts";

const WORDS: Readonly<Record<string, string>> = {
  [PRIVATE]: "private addresses",
  [LOCAL]: "local networks",
};

/** Who can open a domain, as the items of a list. */
export const openTo = ({ Allow = [EVERYBODY], LocalAt, HasLogin }: ListedDomain): string[] => [
  ...Allow.map((entry) => WORDS[entry] ?? entry),
  ...LocalAt ? [`at ${LocalAt.join(" and ")} only local networks`] : [],
  ...HasLogin ? ["with a login"] : [],
];
