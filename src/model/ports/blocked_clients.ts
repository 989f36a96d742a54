/** The clients that the firewall of a node keeps from some ports, as the node reports them. */
import { type Infer, list, obj, opt, str, uint } from "../json.ts";

export const BlockedClients = obj({
  /** `protocol/port`. A range goes by its first port. */
  Ports: list(str),
  /** Addresses and `FIRST-LAST`. */
  Clients: list(str),
  /** Further clients that an unreadable rule may block, such as a rule with an ipset. */
  Doubtful: opt(obj({ Clients: list(str), Fingerprint: uint })),
});
export type BlockedClients = Infer<typeof BlockedClients>;
