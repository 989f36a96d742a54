/** Sends the record of a deployment to the cluster, for the command line and for Git. */
import { messageOf } from "../../src/base/errors.ts";
import { BuildLog } from "../../src/core/stack/build_log.ts";
import type { StackPlan } from "../../src/core/stack/plan.ts";
import type { Verdict } from "../../src/model/stack_version.ts";
import { ApiError } from "../../src/client/client.ts";
import { segment } from "../../src/client/query.ts";
import type { VerbContext } from "../verb.ts";
import type { StackInput } from "../../src/features/stacks/client/stack_input.ts";

/** Remarks that only name the files that were read. */
const SOURCES = /^(Variables|Compose files) from |^\S+ is merged over /;

/** Collects the warnings and the build output of one deployment. */
export class Recorder {
  readonly log: BuildLog = new BuildLog();
  /** Warnings through this context become a part of the record. */
  readonly context: VerbContext;
  /** The files that the version keeps. */
  input: StackInput;
  readonly #warnings: string[];
  #isStored = false;

  constructor(given: VerbContext, input: StackInput) {
    this.input = input;
    this.#warnings = (input.warnings ?? []).filter((line) => !SOURCES.test(line));
    this.context = {
      ...given,
      warn: (line) => {
        this.#warnings.push(line);
        given.warn(line);
      },
    };
  }

  /** Records the deployment as aborted if `step` fails, and throws the step's error. */
  async during<T>(step: Promise<T>): Promise<T> {
    try {
      return await step;
    } catch (error) {
      await this.maybeAbort(error);
      throw error;
    }
  }

  /** Records the deployment as aborted, unless it has a record. */
  async maybeAbort(error: unknown): Promise<void> {
    if (this.#isStored) return;
    const Reason = messageOf(error).replace(/, see above$/, "");
    // The caller reports `error`, which often has the same cause.
    await this.#send("aborted", { Reason }).catch(() => {});
  }

  /** Stores the applied plan as a version of the stack, and returns its number. */
  async keep({ services }: StackPlan): Promise<number | undefined> {
    const changed = new Set(services.filter(({ step }) => step !== "none").map(({ name }) => name));
    // The plan of `fleet up SERVICE` has only a part of the file's services.
    const Services = this.input.desired.services
      .map(({ Name = "" }) => ({ Name, Changed: changed.has(Name) }));
    try {
      return await this.#send("versions", { Services });
    } catch (error) {
      warnUnlessOld(this.context, "file", error);
      return undefined;
    }
  }

  async #send(route: string, rest: object): Promise<number | undefined> {
    const { desired, kept } = this.input;
    const body = { File: await kept(), Warnings: this.#warnings, Output: this.log.text(), ...rest };
    const path = `/fleet/stacks/${segment(desired.name)}/${route}`;
    const answer = await this.context.client.post<{ Version?: number } | undefined>(path, { body });
    this.#isStored = true;
    return answer?.Version;
  }
}

/** Returns a function that writes the verdict of a wait into the record of `version`. */
export function verdictWriter(
  context: VerbContext,
  stack: string,
  version: number | undefined,
): (verdict: Verdict) => Promise<void> {
  return async (body) => {
    if (version === undefined) return;
    const path = `/fleet/stacks/${segment(stack)}/versions/${version}/result`;
    await context.client.post(path, { body })
      .catch((error) => warnUnlessOld(context, "result", error));
  };
}

function warnUnlessOld({ warn }: VerbContext, what: string, error: unknown): void {
  // Agents of older versions lack the route.
  if (error instanceof ApiError && error.status === 404) return;
  warn(`The stack is deployed, but the cluster did not keep its ${what}: ${messageOf(error)}`);
}
