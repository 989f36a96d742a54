/** `fleet address`: a person names an address that the node cannot find by itself. */
import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import { withAddresses } from "./address_choice.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import { recoveredAddresses } from "./addresses.ts";
import { saveIdentity } from "./identity.ts";
import { managerAt, noteManager } from "./manager_search.ts";
import type { MemberLife } from "./member_life.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import { LOCKED } from "./sentences.ts";
import { storedMembership } from "./stored_membership.ts";

export interface AddressChange {
  readonly address: string;
  /** Whether `address` is that of a manager instead of this node's own. */
  readonly isManagers?: boolean;
  readonly listenAddr?: string;
  readonly dataPathAddr?: string;
}

/** Returns the address with its port. Containers keep running. */
export async function changeAddress(
  options: FleetNodeOptions,
  life: MemberLife,
  { address, isManagers, listenAddr = "", dataPathAddr = "" }: AddressChange,
): Promise<string> {
  if (address === "") throw new FleetError("invalid", "address: expected HOST or HOST:PORT");
  if (options.lock.locked) throw new FleetError("unavailable", LOCKED);
  const { running } = life;
  // A manager whose listening address is gone does not run.
  const before = (running ?? storedMembership(options))?.identity;
  if (!before) {
    throw new FleetError(
      "unavailable",
      "this node is not in a cluster: run fleet init or fleet join",
    );
  }
  if (isManagers) {
    if (!running) throw new FleetError("unavailable", "this node does not run: see fleet doctor");
    const addr = formatHostPort(parseHostPort(address, DEFAULT_PORT));
    noteManager(options, running, {
      nodeId: await managerAt(options, running, addr),
      addr,
      via: addr,
    });
    return addr;
  }
  const request = { AdvertiseAddr: address, ListenAddr: listenAddr, DataPathAddr: dataPathAddr };
  const addresses = recoveredAddresses(request, before, options.interfaces);
  await life.restart(() => {
    const identity = withAddresses(running?.identity ?? before, addresses);
    saveIdentity(options.files, { ...identity, hasMoved: identity.role === "manager" });
  });
  return addresses.advertiseAddr;
}
