/** The errors for a TCP host whose port belongs to another part of fleet than the API. */
import { FleetError } from "../base/errors.ts";
import { DASHBOARD_PORT } from "../model/cluster/dashboard.ts";
import { DEFAULT_PORT } from "../model/nodes/node_ports.ts";

const WAY_OUT = "use ssh://USER@MACHINE, or the port of the agent's --tcp-addr (usually 2376)";
const CLUSTER = "the cluster's port";
const DASHBOARD = "the dashboard's port";

const wrongPort = (host: string, what: string): FleetError =>
  new FleetError("invalid", `${host} is ${what}, and not the API: ${WAY_OUT}`);

export const dashboardPortError = (host: string): FleetError => wrongPort(host, DASHBOARD);

/** Judges by the number alone, so use it only to explain a failure. Undefined for other ports. */
export function usualPortError(host: string): FleetError | undefined {
  const port = Number(/:(\d+)\/?$/.exec(host)?.[1]);
  if (port === DEFAULT_PORT) return wrongPort(host, `usually ${CLUSTER}`);
  if (port === DASHBOARD_PORT) return wrongPort(host, `usually ${DASHBOARD}`);
  return undefined;
}

/** Undefined unless `cause`, the text of a failed connection, shows a wrong port. */
export function handshakeError(host: string, cause: string): FleetError | undefined {
  // The cluster's port accepts only the protocol between nodes.
  if (cause.includes("NoApplicationProtocol")) return wrongPort(host, CLUSTER);
  if (cause.includes("InvalidContentType")) {
    return new FleetError(
      "invalid",
      `${host} answers without TLS, so it is not the API: ${WAY_OUT}`,
    );
  }
  return cause.includes("invalid peer certificate") ? usualPortError(host) : undefined;
}
