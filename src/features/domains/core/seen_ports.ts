import type { ControlContext } from "@/src/core/control/context.ts";
import { withCheckedDomains } from "@/src/model/access/checked_labels.ts";
import {
  DEFAULT_PORT,
  type Domain,
  domainName,
  type SeenPorts,
} from "@/src/model/domains/domain.ts";
import type { Service } from "@/src/model/services/service.ts";
import { domainsIfValid, domainsIn } from "@/src/model/domains/service_domains.ts";
import type { TaskPorts } from "../model/proxy_calls.ts";

/** A task has this long to open its ports. */
const START_MS = 10_000;
const MAX_SHOWN = 10;

export interface SeenTask extends TaskPorts {
  /** The task's address on the mesh's network, to which the proxies connect. */
  readonly address: string;
  readonly ageMs: number;
}

const isPort = (port: number): boolean => port >= 1 && port <= 65535;

/**
 * Returns the service with the findings from its tasks, newest first, or undefined if they change
 * nothing. A domain without a port uses 80 if a task listens there, or else the image's one port.
 */
export function withSeenPorts(service: Service, tasks: readonly SeenTask[]): Service | undefined {
  const { SeenPorts: before = {}, ...rest } = service;
  // Nodes are not trusted with the text of a problem, or with the proxy's configuration.
  const sockets = tasks.flatMap(({ Listening, address }) =>
    Listening.filter(({ Address, Port }) => isPort(Port) && /^[\da-f.:[\]]{0,41}$/.test(Address))
      .map(({ Address, Port }) => ({
        Port,
        text: ["", address].includes(Address) ? `${Port}` : `${Address}:${Port}`,
      }))
  );
  const isOpen = (port: number) => sockets.some(({ text }) => text === `${port}`);
  const hasStarted = tasks.some(({ ageMs }) => ageMs >= START_MS);
  const exposed = tasks.flatMap(({ Exposed }) => Exposed.length === 1 ? Exposed : []).filter(
    isPort,
  );
  const Default = [DEFAULT_PORT, ...exposed].find(isOpen) ??
    (hasStarted ? exposed[0] : before.Default) ?? DEFAULT_PORT;
  const portless = withoutPort(service);
  const Domains = (service.Domains ?? []).map((domain) =>
    portless.has(domainName(domain)) ? { ...domain, Port: Default } : domain
  );
  const Closed = [...new Set(Domains.filter(({ To }) => To === undefined).map(({ Port }) => Port))]
    .filter((port) => !isOpen(port) && (hasStarted || before.Closed?.includes(port)));
  const Listening = [...new Set(sockets.sort((a, b) => a.Port - b.Port).map(({ text }) => text))];
  const seen: SeenPorts = {
    ...(portless.size > 0 && Default !== DEFAULT_PORT ? { Default } : {}),
    ...(Closed.length > 0 ? { Closed, Listening: Listening.slice(0, MAX_SHOWN) } : {}),
  };
  if (summary(seen, Domains) === summary(before, service.Domains)) return undefined;
  return { ...rest, Domains, ...(Object.keys(seen).length > 0 ? { SeenPorts: seen } : {}) };
}

const summary = ({ Default, Closed, Listening }: SeenPorts, domains: readonly Domain[] = []) =>
  JSON.stringify([Default, Closed, Listening, domains.map(({ Port }) => Port)]);

/** The names of the domains whose port follows the default. */
function withoutPort(service: Service): ReadonlySet<string> {
  const spec = withCheckedDomains(service.Spec, service);
  const read = (defaultPort: number) =>
    domainsIfValid(() => domainsIn(spec, { traefik: true, defaultPort }));
  const other = read(2);
  return new Set(
    read(1).filter(({ Port, To }, i) => To === undefined && Port !== other[i]?.Port).map(
      domainName,
    ),
  );
}

export function recordPorts(
  { tx }: ControlContext,
  { id, tasks }: { readonly id: string; readonly tasks: readonly SeenTask[] },
): null {
  const service = tx.get("service", id);
  const next = service?.Domains && withSeenPorts(service, tasks);
  if (next) tx.update("service", next);
  return null;
}
