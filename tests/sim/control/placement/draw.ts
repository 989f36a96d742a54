/** Draws a project, a machine with all that it needs, and other machines that lack some of it. */
import { randomInt, SeededRandom } from "@/src/base/random.ts";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";

export const PROJECT = "/home/me/app";
const DEVICES = ["/dev/dri", "/dev/ttyUSB0"];
const VOLUMES = ["a", "b", "c", "d"];
const FOLDERS = ["./data", "./data/db", "./media", "./config"];
const FIRST_PORT = 8_000;
const MAX_SERVICES = 6;

export interface Host {
  readonly cpus: number;
  readonly devices: readonly string[];
  readonly zone: string;
  /** The number of tasks of other services. */
  readonly load: number;
  /** The ports of programs outside fleet, and of another service's task. */
  readonly programPorts: readonly number[];
  readonly taskPort?: number;
  readonly isDrained?: boolean;
  readonly isManager: boolean;
}

export interface Case {
  readonly services: Readonly<Record<string, object>>;
  readonly paths: NonNullable<NonNullable<DeployRequest["Folder"]>["Paths"]>;
  /** Whether the project's folder is on the able host. Otherwise it is on a laptop. */
  readonly isOnHost: boolean;
  readonly hosts: readonly Host[];
  readonly able: Host;
}

export function drawCase(seed: number): Case {
  const random = new SeededRandom(seed);
  const chance = (share: number): boolean => random.float() < share;
  const pick = <T>(items: readonly T[]): T => items[randomInt(random, items.length)]!;
  const isOnHost = chance(0.6);
  const [services, owners] = [{} as Record<string, object>, [] as string[]];
  const folders = new Set<string>();
  // A port of the routing mesh is the whole cluster's, so a second use is refused at once.
  const hostPorts = [FIRST_PORT - 1];
  let cpus = 0;
  for (let i = 0, count = 2 + randomInt(random, MAX_SERVICES - 1); i < count; i++) {
    const sources = [...VOLUMES.filter(() => chance(0.2)), ...FOLDERS.filter(() => chance(0.1))];
    const owner = owners.length > 0 && chance(0.3) && pick(owners);
    const port = !owner && chance(0.4) &&
      { target: 80, published: FIRST_PORT + i, mode: pick(["host", "ingress"]) };
    const [reserved, replicas] = [chance(0.3) ? 1 : 0, !port && chance(0.15) ? 2 : 1];
    // A second replica that would write to the data of the first may wait, by the rules on data.
    const isReader = sources.length > 0 && (replicas > 1 || chance(0.15));
    if (port && port.mode === "host") hostPorts.push(port.published);
    cpus += reserved * replicas;
    for (const source of sources) if (FOLDERS.includes(source)) folders.add(source);
    services[`s${i}`] = {
      ...{ image: "good:1", restart: "always" },
      volumes: sources.map((source, at) =>
        `${source.replace(/^\./, PROJECT)}:/m${at}${isReader ? ":ro" : ""}`
      ),
      ...(owner && { network_mode: `service:${owner}` }),
      ...(port && { ports: [port] }),
      ...(!owner && chance(0.1) && { extra_hosts: ["host:host-gateway"] }),
      ...(chance(0.2) && { devices: [pick(DEVICES)] }),
      ...(i > 0 && chance(0.3) && { depends_on: [`s${randomInt(random, i)}`] }),
      deploy: {
        replicas,
        ...(reserved && { resources: { reservations: { cpus: String(reserved) } } }),
        ...(chance(0.15) && { placement: { constraints: ["node.labels.zone==a"] } }),
      },
    };
    if (!owner) owners.push(`s${i}`);
  }
  const state = pick(["missing", "empty"] as const);
  const paths = [...folders].map((relative) => (
    { source: relative.replace(/^\./, PROJECT), relative, isShort: true, state }
  ));
  const anyPort = () => FIRST_PORT + randomInt(random, MAX_SERVICES);
  const others = Array.from({ length: 1 + randomInt(random, 3) }, (_, i): Host => ({
    ...{ cpus: 1 + randomInt(random, 4), zone: pick(["a", "b"]), load: randomInt(random, 3) },
    devices: DEVICES.filter(() => chance(0.4)),
    programPorts: [anyPort(), anyPort()].filter(() => chance(0.5)),
    ...(chance(0.3) && { taskPort: pick(hostPorts) }),
    ...{ isDrained: chance(0.1), isManager: i === 0 && chance(0.5) },
  }));
  const able: Host = {
    ...{ cpus: Math.max(1, cpus), devices: DEVICES, zone: "a", load: randomInt(random, 5) },
    ...{ programPorts: [], isManager: !others[0]!.isManager },
  };
  const hosts = others.toSpliced(randomInt(random, others.length + 1), 0, able);
  return { services, paths, isOnHost, hosts, able };
}

export const fileOf = ({ services }: Case): string =>
  JSON.stringify({
    "x-fleet-rules": "compose",
    services,
    volumes: Object.fromEntries(VOLUMES.map((name) => [name, {}])),
  });
