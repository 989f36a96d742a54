/** `up` in the foreground: shows the output until the containers end, and stops them on Ctrl-C. */
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import type { Container } from "./containers.ts";
import { stopServices } from "./lifecycle.ts";
import { LogPrinter } from "./log_printer.ts";
import { findProject } from "./project.ts";
import type { Project } from "./project.ts";
import { haveEnded, look, watch } from "./watch.ts";

/** The exit codes of a program after SIGINT and after SIGTERM. */
const [INTERRUPTED, STOPPED] = [130, 143];

interface Options {
  readonly abortOnContainerExit?: boolean;
  readonly abortOnContainerFailure?: boolean;
  readonly attach?: readonly string[];
  readonly attachDependencies?: boolean;
  readonly exitCodeFrom?: string;
  readonly noAttach?: readonly string[];
  readonly noLogPrefix?: boolean;
  readonly timeout?: number;
  readonly timestamps?: boolean;
}

export class Attachment {
  readonly #context: VerbContext;
  readonly #keys: readonly string[];
  readonly #wanted: readonly string[];
  readonly #options: Options;
  readonly #interrupt = new AbortController();
  readonly #ended = new AbortController();
  readonly #beganMs: number;
  #project: Project | undefined;
  #printing: Promise<void> = Promise.resolve();
  #stopListening = () => {};
  /** Aborted by Ctrl-C. */
  readonly interrupted: AbortSignal = this.#interrupt.signal;

  /** `keys` are the named services, and `wanted` are the services that `up` starts. */
  constructor(
    context: VerbContext,
    { keys, wanted }: { readonly keys: readonly string[]; readonly wanted: readonly string[] },
    options: Options,
  ) {
    [this.#context, this.#keys, this.#wanted, this.#options] = [context, keys, wanted, options];
    this.#beganMs = context.env.now();
  }

  /** Shows the output from the time `since` on. Until now, Ctrl-C has only ended the command. */
  async begin(since: string): Promise<void> {
    const { env } = this.#context;
    const found = await findProject(this.#context, this.#keys, { needsFile: true });
    const services = found.deployed.filter(({ key }) => this.#wanted.includes(key));
    this.#project = { ...found, services };
    this.#stopListening = env.onInterrupt(() =>
      this.interrupted.aborted ? env.exit(INTERRUPTED) : this.#interrupt.abort()
    );
    const { attach, attachDependencies, noAttach = [] } = this.#options;
    const shown = attach ??
      (attachDependencies || this.#keys.length === 0 ? this.#wanted : this.#keys);
    this.#printing = new LogPrinter(
      this.#context,
      services.filter(({ key }) => shown.includes(key) && !noAttach.includes(key)),
      { ...this.#options, since: (Date.parse(since) / 1000).toFixed(3) },
    ).follow(this.#ended.signal);
  }

  /** Waits for the end of the containers, unless their start has failed. Returns the exit code. */
  async end(haveStarted: boolean): Promise<number> {
    try {
      if (!this.#project && !haveStarted) return EXIT.failed;
      // A takeover follows its deployment itself, and --no-recreate may need none.
      if (!this.#project) await this.begin(new Date(this.#beganMs).toISOString());
      return await this.#wait(this.#project!, haveStarted);
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    this.#ended.abort();
    await this.#printing.finally(this.#stopListening);
  }

  async #wait(project: Project, haveStarted: boolean): Promise<number> {
    const context = this.#context;
    const { abortOnContainerExit, abortOnContainerFailure, exitCodeFrom, timeout } = this.#options;
    const stopsAll = abortOnContainerExit || exitCodeFrom !== undefined;
    const hasEnded = ({ state }: Container) => state === "exited";
    // The others wait for the end of a migration, so its success stops nothing.
    const isAwaited = ({ key, exitCode }: Container) =>
      exitCode === 0 && key !== exitCodeFrom &&
      this.#wanted.some((other) =>
        project.file?.services[other]?.depends_on?.[key]?.condition ===
          "service_completed_successfully"
      );
    const causeIn = (containers: readonly Container[]) =>
      containers.filter(hasEnded).find((one) =>
        stopsAll && !isAwaited(one) || abortOnContainerFailure && one.exitCode !== 0
      );
    const last = !haveStarted && !this.interrupted.aborted
      ? await look(context, project, true)
      : await watch(
        context,
        project,
        (seen) => causeIn(seen.containers) || haveEnded(seen) ? seen : undefined,
        { isCurrent: true, signal: this.interrupted },
      ).catch((error) => {
        if (!this.interrupted.aborted) throw error;
      });
    const cause = last && causeIn(last.containers);
    // A stop removes the containers, so their last lines come first.
    if (last) await this.close();
    for (const { name, exitCode, task } of last?.containers.filter(hasEnded) ?? []) {
      if (task) context.warn(`${name} exited with code ${exitCode}`);
    }
    if (last && !cause) return haveStarted ? EXIT.ok : EXIT.failed;
    context.warn(last ? "Aborting on container exit" : "Stopping the services");
    const services = project.services.filter(({ service }) => service.Spec.Mode?.Replicated);
    await stopServices(context, { ...project, services }, timeout);
    if (!last) return INTERRUPTED;
    const chosen = exitCodeFrom === undefined
      ? cause
      : last.containers.find((one) => one.key === exitCodeFrom && hasEnded(one));
    // The chosen container was stopped before it had a result.
    return chosen?.task ? chosen.exitCode || (haveStarted ? 0 : EXIT.failed) : STOPPED;
  }
}
