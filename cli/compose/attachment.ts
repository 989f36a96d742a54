/** `up` in the foreground: shows the output until the containers end, and stops them on Ctrl-C. */
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { tasksOf } from "./containers.ts";
import { endsOf, type Exit, exitLine, Exits } from "./exits.ts";
import { HookLines } from "./hook_lines.ts";
import { stopServices } from "./lifecycle.ts";
import { logName, LogPrinter } from "./log_printer.ts";
import type { Project } from "./project.ts";
import { haveEnded, type Look, look, watch } from "./watch.ts";
import { canBeStopped } from "@/src/model/services/stopped.ts";

/** The exit code of a program after SIGTERM. */
const STOPPED = 143;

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

interface Subject {
  /** The named services. */
  readonly keys: readonly string[];
  /** The services that `up` starts. */
  readonly wanted: readonly string[];
  /** Returns the project with the services that the cluster has now. */
  readonly findProject: () => Promise<Project>;
}

export class Attachment {
  readonly #context: VerbContext;
  readonly #findProject: () => Promise<Project>;
  readonly #keys: readonly string[];
  readonly #wanted: readonly string[];
  readonly #options: Options;
  readonly #interrupt = new AbortController();
  readonly #beganMs: number;
  #begun:
    | { readonly project: Project; readonly exits: Exits; readonly hooks: HookLines }
    | undefined;
  #printer: LogPrinter | undefined;
  #stopListening = () => {};
  /** Aborted by Ctrl-C. */
  readonly interrupted: AbortSignal = this.#interrupt.signal;

  constructor(
    context: VerbContext,
    { keys, wanted, findProject }: Subject,
    options: Options,
  ) {
    [this.#context, this.#keys, this.#wanted, this.#options] = [context, keys, wanted, options];
    this.#findProject = findProject;
    this.#beganMs = context.env.now();
  }

  /** Shows the output from the time `since` on. Until now, Ctrl-C has only ended the command. */
  async begin(since: string): Promise<void> {
    const { env } = this.#context;
    const project = await this.#findProject();
    const hooks = new HookLines(Date.parse(since), !this.#options.noLogPrefix);
    this.#begun = { project, hooks, exits: new Exits(Date.parse(since)) };
    this.#stopListening = env.onInterrupt(() =>
      this.interrupted.aborted ? env.exit(EXIT.interrupted) : this.#interrupt.abort()
    );
    this.#printer = new LogPrinter(this.#context, {
      ...{ ...this.#options, keepsStreams: true },
      since: (Date.parse(since) / 1000).toFixed(3),
    });
    this.#printer.follow(among(project, this.#shown(project.file!)).services);
  }

  /** Waits for the end of the containers, unless their start has failed. Returns the exit code. */
  async end(haveStarted: boolean): Promise<number> {
    try {
      if (!this.#begun && !haveStarted) return EXIT.failed;
      // A takeover follows its deployment itself, and --no-recreate may need none.
      if (!this.#begun) await this.begin(new Date(this.#beganMs).toISOString());
      return await this.#wait(haveStarted);
    } finally {
      await this.close();
    }
  }

  /** Prints the lines that are still under way. */
  async close(): Promise<void> {
    await this.#printer?.close().finally(this.#stopListening);
  }

  #shown({ services }: StackFile): readonly string[] {
    const { attach, attachDependencies, noAttach = [] } = this.#options;
    const own = attachDependencies || this.#keys.length === 0 ? this.#wanted : this.#keys;
    return (attach ?? own.filter((key) => services[key]?.attach !== false))
      .filter((key) => !noAttach.includes(key));
  }

  /** The services whose end is awaited. Other services may need their dependencies for good. */
  #watched(file: StackFile): readonly string[] {
    const own = [this.#keys, this.#shown(file), this.#wanted].find(({ length }) => length > 0)!;
    return [own, this.#options.exitCodeFrom ?? []].flat();
  }

  #aborts({ container: { key }, code }: Exit, { services }: StackFile): boolean {
    const { abortOnContainerExit, abortOnContainerFailure, exitCodeFrom } = this.#options;
    if (abortOnContainerFailure && !abortOnContainerExit) return code !== 0;
    if (exitCodeFrom === undefined) return abortOnContainerExit === true;
    // The chosen service may wait for the end of a migration, so its success stops nothing.
    const isAwaited = code === 0 && key !== exitCodeFrom &&
      this.#wanted.some((other) =>
        services[other]?.depends_on?.[key]?.condition === "service_completed_successfully"
      );
    return !isAwaited;
  }

  async #wait(haveStarted: boolean): Promise<number> {
    const [context, { project, exits, hooks }] = [this.#context, this.#begun!];
    const { exitCodeFrom, timeout } = this.#options;
    const watched = among(project, this.#watched(project.file!));
    const found: { cause?: Exit | undefined; chosen?: Exit | undefined } = {};
    const say = (ends: readonly Exit[]) => {
      for (const one of ends) {
        context.print(exitLine(logName(one.container, one.container.index), one));
      }
    };
    const shown = this.#shown(project.file!);
    const sayHooks = ({ containers }: Look) => {
      const own = containers.filter(({ key }) => shown.includes(key));
      for (const line of hooks.take(own)) context.print(line);
    };
    // The last ends are printed after the last lines.
    const judge = (seen: Look): Exit[] | undefined => {
      sayHooks(seen);
      const ends = exits.take(seen.containers);
      found.cause = ends.find((one) => this.#aborts(one, project.file!));
      found.chosen ??= ends.find(({ container }) => container.key === exitCodeFrom);
      return found.cause || !haveStarted || haveEnded(seen) ? ends : void say(ends);
    };
    const last = !haveStarted && !this.interrupted.aborted
      ? judge(await look(context, watched, true))
      : await watch(context, watched, judge, { isCurrent: true, signal: this.interrupted })
        .catch((error) => {
          if (!this.interrupted.aborted) throw error;
        });
    const { cause } = found;
    const stopped: Exit[] = [];
    if (!last || cause) {
      context.warn(last ? "Aborting on container exit" : "Stopping the services");
      const named = among(project, this.#keys.length > 0 ? this.#keys : this.#wanted);
      const services = named.services.filter(({ service }) => canBeStopped(service.Spec));
      // A container that has not started can still have the exit code of an earlier run.
      const before = cause ? (await look(context, watched, true)).containers : [];
      stopped.push(...exits.take(before));
      const tasks = await tasksOf(context.client, services);
      await stopServices(context, { ...named, services, tasks }, timeout)
        .finally(() => look(context, watched).then(sayHooks, () => {}));
      if (cause) stopped.push(...endsOf(before, (await look(context, watched)).containers));
    }
    await this.close();
    if (!last) return EXIT.interrupted;
    say([...last, ...stopped]);
    const chosen = found.chosen ?? stopped.find(({ container }) => container.key === exitCodeFrom);
    const result = exitCodeFrom === undefined ? cause : chosen;
    // The chosen container has not started, or its node has not told its code.
    if (cause && !result) return STOPPED;
    return (result && (result.code ?? EXIT.failed)) || (haveStarted ? EXIT.ok : EXIT.failed);
  }
}

const among = (
  { name, deployed }: Project,
  keys: readonly string[],
): Pick<Project, "name" | "services"> => (
  { name, services: deployed.filter(({ key }) => keys.includes(key)) }
);
