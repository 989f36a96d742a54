/** The form of the benchmark's tables. `bench_lab.ts` lists the variables that their lines can use. */
import { COMMANDS } from "@/cli/commands.ts";
import type { Entries } from "@/cli/verb.ts";

/**
 * Where a line runs. `h1` is fleet's manager and `h2` its second machine. `peer` has only the plain
 * tools, and `outside` is the machine that has the lab.
 */
export type Place = "h1" | "h2" | "peer" | "outside";

/** A timed command. Its lines are Bash, and run in the app's folder. */
export interface Case {
  /** The words after `fleet`. */
  readonly fleet: string;
  /** The plain way to do the same, which runs on `peer`. */
  readonly peer?: string;
  /** Default: `h1`. */
  readonly on?: Place;
  /** Another project's folder, beside the app's. */
  readonly folder?: string;
  /** A line that runs on each side just before that side is timed. */
  readonly before?: string;
  /** Tells this case from others of its verb. */
  readonly note?: string;
  /** For a command that never ends: it is timed until it prints this pattern of grep. */
  readonly until?: string;
  /** The command changes nothing, so it is timed several times. */
  readonly reads?: true;
  /** The command exits with 1 to report a finding. */
  readonly mayReport?: true;
}

/** A line that prepares a case or tidies up. It is not timed. */
export interface Preparation {
  readonly run: string;
  /** Default: `h1`. */
  readonly on?: Place;
}

/** A screen of the dashboard. It is timed from the navigation until it is complete. */
export interface Screen {
  /** The URL's part after `#/`. */
  readonly route: string;
  /** A selector that matches once the screen has its data. */
  readonly shows: string;
}

export type Step = Case | Preparation | Screen;

/** Steps that depend on each other. A filter chooses whole scenes. */
export interface Scene {
  readonly name: string;
  /** The earlier scenes whose results this scene uses. */
  readonly needs: readonly Scene[];
  /** The size of the app has no effect, so the scene runs only with the small one. */
  readonly smallOnly?: true;
  readonly steps: readonly Step[];
}

export function likeCompose(line: string, more: Partial<Case> = {}): Case {
  return { fleet: `compose ${line}`, peer: `docker compose ${line}`, ...more };
}

export function likeDocker(line: string, more: Partial<Case> = {}): Case {
  return { fleet: line, peer: `docker ${line}`, ...more };
}

/** Runs a line on both sides, with `$COMPOSE` as that side's Compose. */
export function onBothSides(run: string): Preparation[] {
  return [{ run }, { run, on: "peer" }];
}

/** The words of a line that name its verb, such as `stack ls`. */
export function verbOf(line: string): string {
  const path: string[] = [];
  let entries: Entries = COMMANDS;
  for (const word of line.split(" ")) {
    const entry = entries[word];
    if (entry === undefined) break;
    path.push(word);
    entries = entry.verbs ?? {};
  }
  return path.join(" ");
}

export function titleOf(step: Case | Screen): string {
  if ("route" in step) return `screen /${step.route}`;
  const verb = verbOf(step.fleet) || step.fleet;
  return step.note ? `${verb} (${step.note})` : verb;
}

/** The scenes with one of `words` as their name or in a title, and those that they need. */
export function chooseScenes(scenes: readonly Scene[], words: readonly string[]): Scene[] {
  if (words.length === 0) return [...scenes];
  const chosen = new Set<Scene>();
  const choose = (scene: Scene): void => {
    chosen.add(scene);
    scene.needs.forEach(choose);
  };
  for (const word of words) {
    const named = scenes.filter(({ name }) => name === word);
    const found = named.length > 0 ? named : scenes.filter((scene) => hasTitle(scene, word));
    if (found.length === 0) {
      const names = scenes.map(({ name }) => name).join(", ");
      throw new Error(`"${word}" is no verb, and none of the scenes ${names}`);
    }
    found.forEach(choose);
  }
  return scenes.filter((scene) => chosen.has(scene));
}

function hasTitle({ steps }: Scene, start: string): boolean {
  return steps.some((step) => !("run" in step) && titleOf(step).startsWith(start));
}
