/** Formats a published port for people, as a link if a browser can probably open it. */
import type { PortConfig } from "../services/service_spec.ts";
import { spanText } from "./port_ranges.ts";

/** Well-known container ports that no browser opens: SSH, mail, DNS, databases, brokers. */
const NOT_WEB = [
  21,
  22,
  25,
  53,
  110,
  143,
  445,
  465,
  587,
  993,
  995,
  1883,
  3306,
  5432,
  5672,
  6379,
  27017,
];
const HTTPS_PORTS = [443, 8443, 9443];

/** Whether a browser can probably open the port. */
export const opensInBrowser = ({ TargetPort = 0, Protocol = "tcp", Count }: PortConfig): boolean =>
  Protocol === "tcp" && Count === undefined && !NOT_WEB.includes(TargetPort);

/** Where a published port answers: a URL, or `HOST:PORT` if no browser opens it. */
export function portUrl(host: string, port: PortConfig): string {
  const { PublishedPort, TargetPort = 0, Protocol = "tcp", Count } = port;
  const hostText = host.includes(":") ? `[${host}]` : host;
  const hostAndPort = `${hostText}:${spanText(PublishedPort ?? 0, Count)}`;
  if (Protocol !== "tcp") return `${hostAndPort}/${Protocol}`;
  if (!opensInBrowser(port)) return hostAndPort;
  return `${HTTPS_PORTS.includes(TargetPort) ? "https" : "http"}://${hostAndPort}`;
}
