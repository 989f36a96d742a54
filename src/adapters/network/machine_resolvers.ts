import { parseNameservers } from "../dns/resolv_conf.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

/**
 * The machine's resolver configuration, and the files in which systemd-resolved and NetworkManager
 * list their upstream name servers.
 */
const FILES = [
  "/etc/resolv.conf",
  "/run/systemd/resolve/resolv.conf",
  "/run/NetworkManager/no-stub-resolv.conf",
];

/**
 * The sorted IPv4 addresses of the name servers that this machine uses, excluding loopback
 * addresses.
 */
export function machineResolvers(files: readonly string[] = FILES): string[] {
  const found = new Set<string>();
  for (const file of files) {
    // Most machines lack some of these files.
    for (const address of parseNameservers(textOrEmpty(file))) {
      if (!address.includes(":") && !address.startsWith("127.")) found.add(address);
    }
  }
  return [...found].sort();
}
