/** What a step has led to on one side, and how two sides differ. */
import type { Service } from "./project.ts";
import type { Script, Step } from "./script.ts";

export type Aspect =
  /** A number, or `hangs`. */
  | "exit code"
  | "output"
  /** The number of a server's running containers at the moment when the command returns. */
  | "running at return"
  /** The same number, once nothing changes any more. */
  | "running"
  /** How often the job has started in this step. */
  | "runs"
  /** `untouched`, `restarted` or `new`. */
  | "container"
  /** A field of `docker inspect`. */
  | "field"
  | "variable"
  | "file"
  | "name"
  | "port";

export interface Fact {
  readonly aspect: Aspect;
  readonly service?: Service;
  /** The variable's name, the file's or field's path, the host name, or where the port is asked from. */
  readonly detail?: string;
  readonly value: string;
}

export interface Difference extends Omit<Fact, "value"> {
  /** The values of the two sides. A fact that one side lacks is `none` there. */
  readonly compose: string;
  readonly fleet: string;
  readonly hosts: number;
  readonly step: Step;
  /** The steps so far, which end with `step`. */
  readonly script: Script;
  /** The services that ran under Compose before the step. */
  readonly ranBefore: readonly Service[];
  /** What the step's command has printed on the two sides. */
  readonly said: { readonly compose: string; readonly fleet: string };
}

export type Context = Pick<Difference, "hosts" | "script" | "ranBefore" | "said">;

/** Names a fact without its value. */
export const subjectOf = ({ aspect, service, detail }: Omit<Fact, "value">): string =>
  [service && `${service}:`, aspect, detail].filter(Boolean).join(" ");

/** Replicas have one value if they agree, and else their sorted values. */
function valuesOf(facts: readonly Fact[]): Map<string, string> {
  return new Map(
    [...Map.groupBy(facts, subjectOf)].map(([subject, same]) => [
      subject,
      [...new Set(same.map(({ value }) => value))].sort().join(" | "),
    ]),
  );
}

/** A container from a time with replicas is not plain, and can outlive that time. */
const hadReplicas = ({ script, service }: Difference): boolean =>
  script.some((step) =>
    step.kind === "compose"
      ? step.args.some((arg) => arg.startsWith(`${service}=`) && Number(arg.split("=")[1]) > 1)
      : step.kind === "add" && step.service === service && step.traits.includes("replicas")
  );

/** Leaves out a difference that only follows from another one. */
export function diffFacts(
  compose: readonly Fact[],
  fleet: readonly Fact[],
  context: Context,
): Difference[] {
  const [expected, actual] = [valuesOf(compose), valuesOf(fleet)];
  const subjects = new Map([...compose, ...fleet].map((fact) => [subjectOf(fact), fact]));
  const all = [...subjects].map(([subject, { value: _, ...fact }]) => ({
    ...{ ...fact, ...context, step: context.script.at(-1)! },
    ...{ compose: expected.get(subject) ?? "none", fleet: actual.get(subject) ?? "none" },
  })).filter(({ compose, fleet }) => compose !== fleet);
  for (const cause of ["exit code", "running"]) {
    const found = all.filter(({ aspect }) => aspect === cause);
    if (found.length > 0) return found;
  }
  return all.filter((difference) => difference.aspect !== "field" || !hadReplicas(difference));
}

export const hostsIn = (count: number): string => count === 1 ? "one host" : "two hosts";

export const describe = (difference: Difference): string =>
  `${subjectOf(difference)} is ${JSON.stringify(difference.compose)} with Compose, and ` +
  `${JSON.stringify(difference.fleet)} with fleet on ${hostsIn(difference.hosts)}`;
