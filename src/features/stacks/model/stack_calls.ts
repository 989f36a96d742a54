/**
 * The questions that a manager asks nodes about stacks, mostly while it plans a deployment. `level`
 * is the version of this feature from which a node answers the call.
 */
import { bool, type Infer, list, map, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import type { NodeDescription } from "@/src/model/nodes/node.ts";
import { callTable, maybe, noArgs } from "@/src/model/calls/node_call.ts";
import { FoundProject } from "../takeover/model/compose_projects.ts";
import { FileContent, STORED_EDITS_LEVEL } from "../project_files/model/file_content.ts";
import { DetachedMount, STALE_FILES_LEVEL } from "../project_files/model/stale_files.ts";
import { LocalNetwork, SHARING_LEVEL } from "../networks/model/local_network.ts";

export const MAX_ASKED_PORTS = 50;

const AskedPort = obj({ protocol: oneOf(["tcp", "udp"]), port: uint, addresses: opt(list(str)) });
export type AskedPort = Infer<typeof AskedPort>;
/** From this port upwards, the UDP sockets of clients look like those of servers. */
export const FIRST_CLIENT_PORT = 32_768;

/**
 * Where a node can get an image: `here` in its engine, from its `registry`, or `nowhere`. `refused`
 * means that the registry answers, but wants a login.
 */
const ImagePlace = oneOf(["here", "registry", "refused", "nowhere"]);
export type ImagePlace = Infer<typeof ImagePlace>;

/**
 * A text for comparing two descriptions of a node. It covers the node's "equipment": devices,
 * plugins and network interfaces that tasks can need, and that a person can add at any moment.
 */
export const equipmentText = ({ Equipment = {}, Engine, Overlay }: NodeDescription = {}): string =>
  JSON.stringify([
    Object.entries(Equipment).sort(),
    Engine?.Plugins?.map(({ Name }) => Name),
    Overlay?.Interfaces,
    Overlay?.Problem,
  ]);

export const STACK_CALLS = callTable("stacks", {
  /** The projects of Docker Compose on the node's engine. */
  "compose-projects": { level: 3, timeoutMs: 5_000, args: noArgs, answer: list(FoundProject) },
  /**
   * The mounts of running tasks that no longer show the file at their source path, for example
   * because an editor has replaced the file. An empty `stack` asks about all stacks.
   */
  "detached-mounts": {
    level: STALE_FILES_LEVEL,
    timeoutMs: 5_000,
    args: obj({ stack: maybe(str, "") }),
    answer: list(DetachedMount),
  },
  /** A piece of a project's file or folder, unless its content has one of the `known` digests. */
  "project-content": {
    level: STORED_EDITS_LEVEL,
    timeoutMs: 30_000,
    args: obj({ path: str, isPacked: bool, known: list(str), piece: uint }),
    answer: FileContent,
  },
  "find-image": {
    level: 4,
    timeoutMs: 10_000,
    args: obj({ image: str, asksRegistry: bool }),
    answer: ImagePlace,
  },
  /** Makes the node report its description to the leader now. It answers with `equipmentText`. */
  "equipment": { level: 4, timeoutMs: 5_000, args: noArgs, answer: str },
  /** The engine's own network of this name, as a list with one entry or none. */
  "local-network": {
    level: SHARING_LEVEL,
    timeoutMs: 30_000,
    args: obj({ name: str }),
    answer: list(LocalNetwork),
  },
  /** Takes all containers off the network, and removes it. `known` are those outside fleet. */
  "remove-local-network": {
    level: SHARING_LEVEL,
    timeoutMs: 120_000,
    args: obj({ engineId: str, known: list(str) }),
    answer: bool,
  },
  /** The programs that listen at these ports, by keys such as `tcp/80`. */
  "port-users": {
    level: 4,
    timeoutMs: 5_000,
    args: obj({ ports: list(AskedPort) }),
    answer: map(str),
  },
});
