/**
 * Cuts a node's description and its tasks' statuses to the sizes that every manager accepts. A larger
 * report would be dropped, and the managers would never learn that its cause was removed.
 */
import { isIP } from "../../base/addresses.ts";
import { MAX_PROBLEMS } from "../networks/network_problem.ts";
import type { NodeDescription, OverlaySupport } from "../nodes/node.ts";
import { MANY_PORTS } from "../ports/port_ranges.ts";
import type { TaskStatus } from "../tasks/task.ts";

/** Maximum length of a node's description, in characters of JSON. A usual one has a few KiB. */
export const MAX_DESCRIPTION = 64 * 1024;
/** Maximum length of a task's message or error. Every manager keeps them in memory. */
export const MAX_SENTENCE = 2_000;
/** Maximum length of the output of one kind of hook, such as `post_start`. */
export const MAX_HOOK_OUTPUT = 1_000;
const MAX_PROBLEM = 1_000;
const MAX_SUBNETS = 256;
const MAX_RESOLVERS = 16;
/** Room for the note that says what was left out. */
const NOTE_CHARS = 256;

type Writable<T> = { -readonly [K in keyof T]: T[K] };

const sizeOf = (value: unknown): number => JSON.stringify(value).length;
/** The length of `"name":value` in JSON, without the braces around it. */
const sizeOfField = (name: string, value: unknown): number => sizeOf({ [name]: value }) - 2;
const cut = (text: string, max: number): string =>
  text.length <= max ? text : `${text.slice(0, max - 1)}…`;

/** A copy of the object in which each string field has at most `max` characters. */
function withShortTexts<T extends object>(part: T, max: number): T {
  return Object.fromEntries(
    Object.entries(part).map(([name, value]) => [
      name,
      typeof value === "string" ? cut(value, max) : value,
    ]),
  ) as T;
}

function boundedOverlay(overlay: OverlaySupport): OverlaySupport {
  const { Problems, Scopes, Subnets, Routes, Resolvers } = overlay;
  const bounded: Writable<OverlaySupport> = withShortTexts(overlay, MAX_PROBLEM);
  if (Problems) {
    bounded.Problems = Problems.slice(0, MAX_PROBLEMS).map((text) => cut(text, MAX_PROBLEM));
  }
  if (Scopes) bounded.Scopes = Scopes.slice(0, MAX_PROBLEMS);
  if (Subnets) bounded.Subnets = Subnets.slice(0, MAX_SUBNETS);
  if (Routes) bounded.Routes = Routes.slice(0, MAX_SUBNETS);
  if (Resolvers) bounded.Resolvers = Resolvers.filter(isIP).slice(0, MAX_RESOLVERS);
  return bounded;
}

/** The fields that are never left out of a description. All of them are short. */
const NEEDED = /^(Addr|PublicAddr|Certificate|Problem|Level|EngineVersion|NanoCPUs|MemoryBytes)$/;

/** The description within its limits. */
export function boundedDescription(given: NodeDescription): NodeDescription {
  const { Engine, Overlay, Images, Volumes, Receiver } = given;
  const description: Writable<NodeDescription> = withShortTexts(given, MAX_PROBLEM);
  if (Overlay) description.Overlay = boundedOverlay(Overlay);
  if (Engine) description.Engine = withShortTexts(Engine, MAX_PROBLEM);
  if (Images) description.Images = withShortTexts(Images, MAX_PROBLEM);
  if (Volumes) description.Volumes = withShortTexts(Volumes, MAX_PROBLEM);
  if (Receiver) description.Receiver = withShortTexts(Receiver, MAX_PROBLEM);
  const excess = sizeOf(description) - MAX_DESCRIPTION;
  return excess <= 0 ? description : withoutLongestFields(description, excess + NOTE_CHARS);
}

/**
 * Leaves out the longest fields until `charsToSave` are saved, and names them in `Faults`, which
 * people see as a problem of the node. The engine's labels go one by one, because constraints
 * depend on them.
 */
function withoutLongestFields(description: NodeDescription, charsToSave: number): NodeDescription {
  const copy = JSON.parse(JSON.stringify(description)) as NodeDescription;
  const leftOut: string[] = [];
  let excess = charsToSave;
  for (const field of optionalFields(copy).sort((a, b) => b.size - a.size)) {
    if (excess <= 0) break;
    leftOut.push(field.path);
    if (field.path === "Engine.Labels") {
      excess -= deleteLongestLabels(field.value as object, excess);
    } else {
      Reflect.deleteProperty(field.parent, field.name);
      excess -= field.size;
    }
  }
  const note = cut(leftOut.join(", "), NOTE_CHARS / 2);
  return { ...copy, Faults: { ...copy.Faults, "description-cut": note } };
}

/** A field of a section of a description, such as `Engine.Plugins`. */
interface OptionalField {
  readonly path: string;
  readonly parent: object;
  readonly name: string;
  readonly value: unknown;
  readonly size: number;
}

function optionalFields(description: NodeDescription): OptionalField[] {
  const fields: OptionalField[] = [];
  for (const [section, parent] of Object.entries(description)) {
    if (typeof parent !== "object") continue;
    for (const [name, value] of Object.entries(parent)) {
      if (NEEDED.test(name)) continue;
      const size = sizeOfField(name, value);
      fields.push({ path: `${section}.${name}`, parent, name, value, size });
    }
  }
  return fields;
}

/**
 * Deletes labels in place until `charsToSave` are saved. Returns the number of saved characters.
 */
function deleteLongestLabels(labels: object, charsToSave: number): number {
  const longestFirst = Object.entries(labels)
    .map(([name, value]) => ({ name, size: sizeOfField(name, value) }))
    .sort((a, b) => b.size - a.size);
  let saved = 0;
  for (const label of longestFirst) {
    if (saved >= charsToSave) break;
    Reflect.deleteProperty(labels, label.name);
    saved += label.size;
  }
  return saved;
}

/** The status within its limits. The list of ports only informs, so surplus ports are dropped. */
export function boundedStatus({ Fault, ...status }: TaskStatus): TaskStatus {
  const bounded: Writable<TaskStatus> = withShortTexts(status, MAX_SENTENCE);
  if (Fault && sizeOf(Fault) <= MAX_SENTENCE) bounded.Fault = Fault;
  if (status.Restarts) bounded.Restarts = withShortTexts(status.Restarts, MAX_SENTENCE);
  if (status.HookOutput) bounded.HookOutput = withShortTexts(status.HookOutput, MAX_HOOK_OUTPUT);
  const ports = status.PortStatus?.Ports?.slice(0, MANY_PORTS);
  if (ports) bounded.PortStatus = { Ports: ports.map(({ Count: _, ...port }) => port) };
  return bounded;
}
