/** Records the addresses of a service that leaves networks; see `model/networks/former_addresses.ts`. */
import { addressOn } from "../../model/containers/plain.ts";
import { withFormerAddress } from "../../model/networks/former_addresses.ts";
import { isOverlay, withoutLength } from "../../model/networks/network.ts";
import type { Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { holdsAddresses } from "../allocator/claims.ts";
import type { Transaction } from "../store/transaction.ts";

const networkIds = ({ TaskTemplate }: ServiceSpec): string[] =>
  (TaskTemplate?.Networks ?? []).flatMap(({ Target }) => Target ?? []);

/** @param next the service's new spec, unless it is removed */
export function rememberAddresses(tx: Transaction, service: Service, next: ServiceSpec = {}): void {
  const kept = networkIds(next);
  const left = networkIds(service.Spec).filter((id) => !kept.includes(id));
  if (left.length === 0 || service.OneOff) return;
  for (const id of left) {
    const network = tx.get("network", id);
    const Addr = stableAddress(tx, service, id);
    if (!network || !isOverlay(network) || !Addr) continue;
    tx.update("network", withFormerAddress(network, { Service: service.Spec.Name ?? "", Addr }));
  }
}

/** The address to which the service's name leads. With `dnsrr`, only a plain container has one. */
function stableAddress(view: View, service: Service, networkId: string): string | undefined {
  const virtual = service.Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID === networkId);
  if (virtual?.Addr) return withoutLength(virtual.Addr);
  const plain = [...view.tasksOfService(service.ID)].find((task) =>
    task.Plain && holdsAddresses(task)
  );
  return plain && addressOn(plain, networkId);
}
