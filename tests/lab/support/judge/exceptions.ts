/**
 * The fields of `docker inspect` in which a plain container differs from Compose's. Each needs a
 * reason from people's data, a released promise or a second machine. Mend any other in the product.
 */
import { NO_UPDATES } from "@/src/adapters/docker/labels.ts";
import type { Difference } from "./differences.ts";

type Field = Pick<Difference, "detail" | "compose" | "fleet">;

export interface Exception {
  readonly name: string;
  readonly reason: string;
  readonly covers: (field: Field) => boolean;
}

const is = ({ detail }: Field, path: RegExp): boolean => path.test(detail!);
const adds = (f: Field, path: RegExp): boolean => is(f, path) && f.compose === "none";
const lacks = (f: Field, path: RegExp): boolean => is(f, path) && f.fleet === "none";
const changes = (f: Field, path: RegExp): boolean =>
  is(f, path) && f.compose !== "none" && f.fleet !== "none";

export const EXCEPTIONS: readonly Exception[] = [
  {
    name: "the engine has no restart policy",
    reason: "The agent starts containers, because it checks their data first.",
    covers: (f) =>
      is(f, /^(HostConfig\.RestartPolicy\.|RestartCount$)/) && /^(no|0)$/.test(f.fleet),
  },
  {
    name: "the labels hide it from Compose and from updaters",
    reason: "They would replace it with a second writer, and down -v would delete its volumes.",
    covers: (f) =>
      lacks(f, /\.compose\.(config-hash|oneoff|version|image|depends_on|replace|project\.)/) ||
      Object.entries(NO_UPDATES).some(([label, value]) =>
        f.detail === `Config.Labels.${label}` && f.fleet === value
      ),
  },
  {
    name: "it has the labels of Swarm and of fleet",
    reason: "Released versions promise them, and a node finds its tasks by them.",
    covers: (f) => adds(f, /^Config\.Labels\.(com\.docker\.(swarm|stack)|(io\.)?fleet)\./),
  },
  {
    name: "a log without a limit gets one",
    reason: "Released versions promise that logs do not fill the disk with the data.",
    covers: (f) => adds(f, /^HostConfig\.LogConfig\.Config\.max-(size|file)$/),
  },
  {
    name: "the cluster chooses its addresses",
    reason: "They must be free on every node.",
    covers: (f) =>
      changes(f, /^NetworkSettings\..*\b(IPAddress|IPPrefixLen|Gateway)$/) ||
      adds(f, /\.IPAMConfig\.IPv4Address$|^Config\.MacAddress$/),
  },
  {
    name: "the agent is its first name server",
    reason: "The engine knows no container of another node.",
    covers: (f) =>
      is(f, /^HostConfig\.Dns$/) && (f.compose === "none" || f.fleet.endsWith(f.compose.slice(1))),
  },
  {
    name: "a link names a service, not its container",
    reason: "The service can get replicas on other nodes while this container stays.",
    covers: (f) => changes(f, /\.Networks\..*\.Links$/),
  },
  {
    name: "it asks for its mounts in the long form, with the same result in Mounts",
    reason: "The short form makes an empty folder in place of a missing disk, and cannot " +
      "describe a volume to another node.",
    covers: (f) =>
      is(f, /^HostConfig\.Binds$/) ||
      adds(
        f,
        /^HostConfig\.Mounts\..*\.(Type|Source|Target|ReadOnly|CreateMountpoint|Labels\..*)$/,
      ) ||
      is(f, /^Mounts\..*\.Mode$/) && /^(r[ow]|none)$/.test(f.compose) && /^(z|none)$/.test(f.fleet),
  },
  {
    name: "an anonymous volume has a name",
    reason: "It often holds the only database, which a prune would delete.",
    covers: (f) =>
      changes(f, /\bMounts\..*\.(Name|Source)$/) && /^(.*\/volumes\/)?ID\b/.test(f.compose),
  },
];

export const exceptionFor = (difference: Difference): Exception | undefined =>
  difference.aspect === "field" ? EXCEPTIONS.find(({ covers }) => covers(difference)) : undefined;
