/**
 * Checks the keys with which a service shares the namespaces or volumes of another one. It runs
 * while a compose file is loaded, so that a mistake is reported with its line.
 */
import { ownValue } from "../../../base/own_value.ts";
import { nearest } from "../../../base/nearest.ts";
import { discardsPorts, sharingIn } from "../convert/sharing.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";
import type { Fail, Note } from "./check_networks.ts";

const isGlobal = ({ deploy }: ServiceEntry): boolean => deploy?.mode?.startsWith("global") ?? false;

/** Checks `network_mode`, `pid`, `ipc` and `volumes_from` against the rest of the file. */
export function checkSharingEntries(
  { services }: StackFile,
  fail: Fail,
  note: Note,
): void {
  for (const [service, entry] of Object.entries(services)) {
    const pathTo = (key: string): string[] => ["services", service, key];
    if (entry.network_mode && Object.keys(entry.networks ?? {}).length > 0) {
      fail(pathTo("network_mode"), "a service has either network_mode or networks: remove one");
    }
    if (discardsPorts(entry) && entry.ports?.length) {
      note(pathTo("ports"), `no effect with network_mode: ${entry.network_mode}, as with Docker`);
    }
    for (const { key, kind, name } of sharingIn(entry, services)) {
      if (kind !== "service") continue;
      const owner = ownValue(services, name);
      if (!owner) {
        const near = nearest(name, Object.keys(services));
        const hint = near ? `did you mean ${near}?` : "add it, or select its profile";
        return fail(pathTo(key), `there is no service "${name}" here: ${hint}`);
      }
      if (isGlobal(entry) && !isGlobal(owner)) {
        fail(
          pathTo(key),
          `${name} does not run on every node: make both services global, or neither`,
        );
      }
      if (key === "ipc" && (owner.ipc === "private" || owner.ipc === "none")) {
        fail(pathTo(key), `${name} has ipc: ${owner.ipc}: change that to shareable`);
      }
      if (key === "network_mode" && entry["x-domains"]?.length) {
        fail(pathTo("x-domains"), `the network belongs to ${name}: set x-domains there`);
      }
    }
  }
}
