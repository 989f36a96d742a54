/** A port about which a manager asks a node whether a program listens at it. */
import { type Infer, list, obj, oneOf, opt, str, uint } from "../json.ts";
export const MAX_ASKED_PORTS = 50;

export const AskedPort = obj({
  protocol: oneOf(["tcp", "udp"]),
  port: uint,
  addresses: opt(list(str)),
});
export type AskedPort = Infer<typeof AskedPort>;
/** From this port upwards, the UDP sockets of clients look like those of servers. */
export const FIRST_CLIENT_PORT = 32_768;
