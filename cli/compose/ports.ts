import { portAddresses } from "@/src/model/ports/port_addresses.ts";
import { eachPort } from "@/src/model/ports/port_ranges.ts";
import type { Container } from "./containers.ts";

/** An entry of `Publishers` in the JSON of `docker compose ps`. */
export interface Publisher {
  readonly URL: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly Protocol: string;
}

export function publishersOf({ service, task, state }: Container): Publisher[] {
  if (state !== "running") return [];
  const addressesOf = portAddresses(service.Spec);
  // In host mode, only the task knows a port that its engine has chosen.
  const own = task?.Status.PortStatus?.Ports ?? [];
  const shared = (service.Endpoint?.Ports ?? [])
    .filter(({ PublishMode }) => PublishMode !== "host" || own.length === 0);
  return eachPort([...shared, ...own]).flatMap((port) => {
    const { TargetPort = 0, PublishedPort = 0, Protocol = "tcp" } = port;
    return (addressesOf(port) ?? ["0.0.0.0"])
      .map((URL) => ({ URL, TargetPort, PublishedPort, Protocol }));
  });
}

/** The ports of `expose` and of the image, such as `80/tcp`, unless they are published. */
export const exposedOnly = (
  exposed: readonly string[],
  published: readonly Publisher[],
): Publisher[] =>
  exposed.map((text) => {
    const [port, Protocol = "tcp"] = text.split("/");
    return { URL: "", TargetPort: Number(port), PublishedPort: 0, Protocol };
  }).filter(({ TargetPort, Protocol }) =>
    !published.some((one) => one.TargetPort === TargetPort && one.Protocol === Protocol)
  ).sort((a, b) => a.TargetPort - b.TargetPort);

export const publicAddress = ({ URL }: Publisher, ports: number | string): string =>
  `${URL.includes(":") ? `[${URL}]` : URL}:${ports}`;

/** Such as `0.0.0.0:8080->80/tcp, 0.0.0.0:5000-5010->5000-5010/udp`. */
export function portsText(publishers: readonly Publisher[]): string {
  const runs: { first: Publisher; more: number }[] = [];
  for (const one of publishers) {
    const run = runs.findLast(({ first }) => first.URL === one.URL);
    const follows = run && run.first.Protocol === one.Protocol &&
      run.first.TargetPort + run.more + 1 === one.TargetPort &&
      (one.URL === "" || run.first.PublishedPort + run.more + 1 === one.PublishedPort);
    if (follows) run.more++;
    else runs.push({ first: one, more: 0 });
  }
  return runs.map(({ first, more }) => {
    const span = (port: number) => more ? `${port}-${port + more}` : `${port}`;
    const from = first.URL && `${publicAddress(first, span(first.PublishedPort))}->`;
    return `${from}${span(first.TargetPort)}/${first.Protocol}`;
  }).join(", ");
}
