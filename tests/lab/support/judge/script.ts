/** A script is what a person and the machine do to a project. Its text has one step in each line. */
import {
  EDITABLE,
  type Editable,
  NO_PROJECT,
  type Project,
  type Service,
  SERVICES,
  type Trait,
  TRAITS,
} from "./project.ts";

export const SERVICE_EVENTS = [
  "crash",
  "finish",
  "docker-stop",
  "docker-rm",
  "unpack-folder",
  "empty-folder",
] as const;
export type ServiceEvent = typeof SERVICE_EVENTS[number];

export const IMAGE_EVENTS = ["move-tag", "rebuild-own-image"] as const;
/** These also affect the other projects of a machine. */
export const MACHINE_EVENTS = ["prune", "restart-engine", "reboot"] as const;
export type OtherEvent = typeof IMAGE_EVENTS[number] | typeof MACHINE_EVENTS[number];

export type Step =
  /** Adds the service too, if it is missing. */
  | { readonly kind: "add"; readonly service: Service; readonly traits: readonly Trait[] }
  /** Without traits, it drops the service. */
  | { readonly kind: "drop"; readonly service: Service; readonly traits: readonly Trait[] }
  | { readonly kind: "edit"; readonly file: Editable }
  | { readonly kind: "compose"; readonly args: readonly string[] }
  | { readonly kind: ServiceEvent; readonly service: Service }
  | { readonly kind: OtherEvent };

export type Script = readonly Step[];

function lineOf(step: Step): string {
  return [
    step.kind,
    ..."service" in step ? [step.service] : [],
    ..."traits" in step ? step.traits : [],
    ..."file" in step ? [step.file] : [],
    ..."args" in step ? step.args : [],
  ].join(" ");
}

export const textOf = (script: Script): string => script.map(lineOf).join("\n");

/**
 * Reads steps that are separated by line ends or semicolons. `#` begins a comment.
 * @throws Error for an unknown word, with the known ones
 */
export function parseScript(text: string): Script {
  return text.replaceAll(/#.*/g, "").split(/[;\n]/).map((line) => line.trim()).filter(Boolean)
    .map(parseStep);
}

function parseStep(line: string): Step {
  const [first, ...words] = line.split(/\s+/);
  const oneOf = <T extends string>(known: readonly T[], word = ""): T => {
    if (known.includes(word as T)) return word as T;
    throw new Error(`"${line}" has "${word}": write one of ${known.join(", ")}`);
  };
  const others = [...IMAGE_EVENTS, ...MACHINE_EVENTS];
  const kind = oneOf(["add", "drop", "edit", "compose", ...SERVICE_EVENTS, ...others], first);
  if (kind === "compose") return { kind, args: words };
  const allowed = others.includes(kind as OtherEvent) ? 0 : 1;
  if (kind !== "add" && kind !== "drop" && words.length > allowed) {
    throw new Error(`"${line}" has too many words: remove "${words.slice(allowed).join(" ")}"`);
  }
  if (kind === "edit") return { kind, file: oneOf(EDITABLE, words[0]) };
  if (others.includes(kind as OtherEvent)) return { kind: kind as OtherEvent };
  const service = oneOf(SERVICES, words[0]);
  return kind === "add" || kind === "drop"
    ? { kind, service, traits: words.slice(1).map((word) => oneOf(TRAITS, word)) }
    : { kind: kind as ServiceEvent, service };
}

/** The project's files after a step. */
function edited(project: Project, step: Step): Project {
  const { services, edits } = project;
  if (step.kind === "edit") {
    return { services, edits: { ...edits, [step.file]: (edits[step.file] ?? 0) + 1 } };
  }
  if (step.kind !== "add" && step.kind !== "drop") return project;
  const { [step.service]: old, ...others } = services;
  if (step.kind === "drop" && (!old || step.traits.length === 0)) {
    return { services: others, edits };
  }
  const traits = step.kind === "add"
    ? [...old ?? [], ...step.traits]
    : old?.filter((trait) => !step.traits.includes(trait));
  return { services: { ...others, [step.service]: traits }, edits };
}

export const projectAfter = (script: Script): Project => script.reduce(edited, NO_PROJECT);

/** The command of a step such as `compose --profile extra up -d`, or else the step's kind. */
export function verbOf(step: Step): string {
  if (step.kind !== "compose") return step.kind;
  return step.args[step.args[0] === "--profile" ? 2 : 0] ?? "";
}

export const affectsMachine = (script: Script): boolean =>
  script.some(({ kind }) => MACHINE_EVENTS.some((event) => event === kind));

export function mentions(step: Step, service: Service): boolean {
  if (step.kind === "compose") return step.args.some((arg) => arg.split(/[=:]/)[0] === service);
  return "service" in step && step.service === service;
}
