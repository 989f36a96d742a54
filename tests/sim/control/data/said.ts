/**
 * What the simulated person has said, and which machines were away. The checker takes its
 * exceptions from here. Only settings are read from the store, never the records of data or tasks.
 */
import type { Clock } from "@/src/base/clock.ts";
import type { NodeSpec } from "@/src/model/nodes/node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Managers } from "../managers.ts";
import { isPath, mountsOf } from "./history.ts";
import type { Machine } from "./machine.ts";

/** A machine that is back counts as away for this long, because its agent has to reconnect. */
const RECONNECT_MS = 12_000;

/** A command that gives up data. */
export interface Word {
  readonly verb: "reset" | "rm" | "use-copy" | "move onto" | "node rm";
  readonly name?: string;
  readonly machine?: string;
  readonly atMs: number;
}

interface MachineState {
  readonly name: string;
  /** Undefined if the machine is in no cluster. */
  readonly spec: NodeSpec | undefined;
  readonly isAway: boolean;
}

/** The settings and the machines from `atMs` until the next situation. */
export interface Situation {
  readonly atMs: number;
  readonly policy: string;
  readonly services: ReadonlyMap<string, ServiceSpec>;
  readonly machines: readonly MachineState[];
  /** The names for which a person has asked for copies. */
  readonly copied: ReadonlySet<string>;
}

interface Watched {
  readonly time: Clock;
  readonly managers: Managers;
  readonly machines: readonly Machine[];
}

export class Said {
  readonly #world: Watched;
  readonly #words = new Set<Word>();
  readonly #situations: Situation[] = [];
  /** Until when each machine counts as away. */
  readonly #awayUntilMs = new Map<string, number>();

  constructor(world: Watched) {
    this.#world = world;
    world.managers.truth.onApply(() => this.note(), ["service", "node", "cluster", "volume"]);
  }

  /** Records a command, unless it is refused. */
  async say<T>(word: Omit<Word, "atMs">, command: () => Promise<T>): Promise<T> {
    const said = { ...word, atMs: this.#world.time.now() };
    this.#words.add(said);
    try {
      return await command();
    } catch (error) {
      this.#words.delete(said);
      throw error;
    }
  }

  words(verb: Word["verb"], sinceMs: number): Word[] {
    return [...this.#words].filter((word) => word.verb === verb && word.atMs >= sinceMs);
  }

  /** Looks at the machines. Call it after each fault, and every second. */
  watch(): void {
    const { machines, managers, time } = this.#world;
    const wasAway = (name: string) =>
      this.#situations.at(-1)?.machines.find((each) => each.name === name)?.isAway;
    for (const machine of machines) {
      const { name, isReachable, troubles } = machine;
      if (troubles.has("cut") && troubles.has("agent")) machine.unguardedMs = time.now();
      if (isReachable && (managers.leader || !wasAway(name))) continue;
      this.#awayUntilMs.set(name, time.now() + RECONNECT_MS);
    }
    if (machines.some(({ name }) => this.#isAway(name) !== wasAway(name))) this.note();
  }

  #isAway(name: string): boolean {
    return (this.#awayUntilMs.get(name) ?? 0) > this.#world.time.now();
  }

  note(): void {
    const { machines, managers: { truth }, time } = this.#world;
    this.#situations.push({
      atMs: time.now(),
      policy: truth.get("cluster", "cluster")?.Policy?.Volumes ?? "anywhere",
      services: new Map([...truth.all("service")].map(({ Spec }) => [Spec.Name!, Spec])),
      machines: machines.map(({ name, node }) => ({
        name,
        spec: truth.get("node", node?.id ?? "")?.Spec,
        isAway: this.#isAway(name),
      })),
      copied: new Set([...truth.all("volume")].filter((v) => v.CopyPlan).map(({ ID }) => ID)),
    });
  }

  /** Whether `holds` was true at some time between `fromMs` and `toMs`. */
  ever(fromMs: number, holds: (situation: Situation) => boolean, toMs = Infinity): boolean {
    const all = this.#situations;
    return all.some((situation, i) =>
      (all[i + 1]?.atMs ?? Infinity) >= fromMs && situation.atMs <= toMs && holds(situation)
    );
  }
}

const labelOf = (spec: ServiceSpec | undefined, name: string) =>
  spec?.Labels?.[`io.fleet.${name}`] ?? spec?.Labels?.[`fleet.${name}`];

export const isLabelledAnywhere = (at: Situation, service: string): boolean =>
  labelOf(at.services.get(service), "volumes") === "anywhere";

/** Whether the service's label, or else the cluster's policy, says `anywhere`. */
const isAnywhere = (at: Situation, service: string): boolean =>
  (labelOf(at.services.get(service), "volumes") ?? at.policy) === "anywhere";

/** Whether the service may start without data that is out of reach. Copies mean that it may not. */
export const mayStartEmpty = (at: Situation, service: string, names: Iterable<string>): boolean =>
  isLabelledAnywhere(at, service) ||
  (isAnywhere(at, service) && ![...names].some((name) => at.copied.has(name)));

export const isListedAsShared = (at: Situation, service: string, name: string): boolean =>
  labelOf(at.services.get(service), "volumes.shared")?.split(",").includes(name) ?? false;

/** Whether the name is a folder that the person does not treat as the service's data. */
export const isNoData = (at: Situation, service: string, name: string): boolean =>
  isPath(name) && at.services.has(service) &&
  (isListedAsShared(at, service, name) || (isAnywhere(at, service) && !at.copied.has(name)));

export const mounts = (at: Situation, service: string, name: string): boolean =>
  mountsOf(at.services.get(service)?.TaskTemplate).some((mount) => mount.name === name);

export const stateOf = (at: Situation, machine: string): MachineState =>
  at.machines.find(({ name }) => name === machine)!;

export const isLost = ({ spec, isAway }: MachineState): boolean => isAway || !spec;

/** Whether the machine meets the service's constraints, as `specs.ts` writes them. */
export function fits(
  spec: ServiceSpec | undefined,
  machine: Omit<MachineState, "isAway">,
): boolean {
  return (spec?.TaskTemplate?.Placement?.Constraints ?? []).every((text) =>
    text === `node.labels.zone==${machine.spec?.Labels?.zone}` ||
    text === `node.labels.host==${machine.name}`
  );
}
