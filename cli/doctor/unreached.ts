import { type ConnectError, isPermission } from "@/src/client/client.ts";
import { type Finding, trouble } from "./findings.ts";

/** The finding for an agent that gave no answer. */
export function unreached(host: string, error: ConnectError): Finding {
  const start = "systemctl start fleet; its log: journalctl -u fleet";
  const wayOut = isPermission(error.cause)
    ? "sudo fleet doctor; after joining a group, log in again"
    : /^(tcp|ssh|https):/.test(host)
    ? "check the address and your access to it, or run fleet doctor on that machine"
    : start;
  return trouble("this node", error.message, wayOut);
}
