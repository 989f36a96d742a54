/**
 * Sends a deployment to the manager. The first request deploys at once, unless its plan has
 * questions or pulls. The sender then asks them all, and one more request has the answers.
 */
import { printableLine } from "@/src/base/printable.ts";
import { submit } from "@/src/features/stacks/deploy/deployments.client.ts";
import { withDigests } from "@/src/features/stacks/deploy/digests.client.ts";
import type { DeployTarget } from "@/src/features/stacks/overview/project_state.model.ts";
import { withMeaningCheck } from "@/src/features/stacks/deploy/meaning_check.client.ts";
import type { StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import { lostSentence, startWithout } from "@/src/features/stacks/request/lost_data.model.ts";
import type { DeployAnswer, DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { confirm, mayAsk } from "../confirm.ts";
import type { VerbContext } from "../verb.ts";
import { offerSafe, unsafeNote } from "./follow_update.ts";

export const START_EMPTY = [
  "--start-empty <data>",
  "Start without this volume's or folder's data if its node has lost it",
] as const;

export const ACCEPT_DATA = [
  "--accept-data <data>",
  "Start with the files that this volume or folder has now, although its disk is gone",
] as const;

interface Flags {
  readonly acceptData?: readonly string[];
  readonly startEmpty?: readonly string[];
  readonly dryRun?: boolean;
  readonly quiet?: boolean;
  readonly safe?: boolean;
  readonly yes?: boolean;
}

/** What a command does before it deploys. Every command asks for consent on a terminal. */
interface Steps {
  /** Asks before the deployment undoes somebody's work. */
  readonly asksBeforeUndo?: boolean;
  readonly offersSafe?: boolean;
  /** Has the manager pull the images that it lacks. */
  readonly pulls?: boolean;
}

interface ProjectFiles {
  readonly input: StackInput;
  /** What the cluster has of the stack. */
  readonly target: DeployTarget;
}

type Questions = Pick<DeployRequest, "AskConsent" | "AskBeforeUndo" | "OfferSafe">;
type Answers = Pick<DeployRequest, "StartEmpty" | "MayOpen" | "Safe">;

export class DeploySender {
  readonly #context: VerbContext;
  readonly #flags: Flags;
  readonly #submit: (request: DeployRequest) => Promise<DeployAnswer>;
  /** From the flags and the terminal. They hold for all later requests of the command. */
  #answers: Answers;

  /** @param files are given if the requests are made from a project's files */
  constructor(context: VerbContext, stack: string, flags: Flags, files?: ProjectFiles) {
    const { client, env } = context;
    const post = (request: DeployRequest) => submit(client, stack, request);
    const StartEmpty = [...flags.acceptData ?? [], ...flags.startEmpty ?? []]
      .map((name) => dataName(name, env.cwd()));
    this.#context = context;
    this.#flags = flags;
    this.#submit = files
      ? withMeaningCheck(env, files.input, withDigests(files.target, post))
      : post;
    this.#answers = {
      ...(StartEmpty.length > 0 && { StartEmpty }),
      ...(flags.safe !== undefined && { Safe: flags.safe }),
    };
  }

  /** Makes one request, or two if there is something to ask or to pull. Returns the last answer. */
  async send(request: DeployRequest, steps: Steps): Promise<DeployAnswer> {
    const plan = await this.ask(request, steps);
    const pulls = steps.pulls ? plan.Pulls : [];
    if (!plan.AwaitsAnswers && pulls.length === 0) return this.#withSafeNote(plan);
    // A pull can take minutes, so the person first learns which images the manager pulls.
    if (!this.#flags.quiet) { for (const image of pulls) this.#context.print(`Pulling ${image}`); }
    return await this.sendAnswered({ ...request, Pull: steps.pulls === true });
  }

  /**
   * Makes one request, which pulls nothing, and asks the questions of its plan.
   * @throws FleetError canceled if the person declines; invalid if nobody can confirm an undo
   */
  async ask(request: DeployRequest, steps: Steps = {}): Promise<DeployAnswer> {
    const questions = this.#questionsFor(steps);
    const plan = await this.#submit({ ...request, ...this.#answers, ...questions, Pull: false });
    if (!plan.AwaitsAnswers) return plan;
    await this.#askConsent(plan);
    if (questions.AskBeforeUndo) await this.#askBeforeUndo(plan);
    // Without its data, the app has nothing for a checkpoint.
    if (questions.OfferSafe && !plan.Lost) await this.#offerSafe(plan);
    return plan;
  }

  /** Makes one request with the answers so far. The manager refuses what would need another one. */
  async sendAnswered(request: DeployRequest): Promise<DeployAnswer> {
    return this.#withSafeNote(await this.#submit({ ...request, ...this.#answers }));
  }

  #questionsFor({ asksBeforeUndo = false, offersSafe = false }: Steps): Questions {
    const canAsk = mayAsk(this.#context.env, this.#flags);
    return {
      // `--yes` is no consent to give up data or a login.
      AskConsent: canAsk,
      AskBeforeUndo: asksBeforeUndo && !this.#flags.yes,
      OfferSafe: offersSafe && canAsk && this.#answers.Safe === undefined,
    };
  }

  async #askConsent({ Lost, Opening }: DeployAnswer): Promise<void> {
    const { env, warn } = this.#context;
    if (Lost) {
      for (const data of Lost) warn(lostSentence(data));
      await confirm(env, `Give this data up, and ${startWithout(Lost)}?`, false);
      const StartEmpty = [...this.#answers.StartEmpty ?? [], ...Lost.map(({ Name }) => Name)];
      this.#answers = { ...this.#answers, StartEmpty };
    }
    if (Opening) {
      warn(printableLine(Opening));
      await confirm(env, "Open the app without this protection?", false);
      this.#answers = { ...this.#answers, MayOpen: true };
    }
  }

  async #askBeforeUndo({ Undoes, Plan }: DeployAnswer): Promise<void> {
    if (!Undoes) return;
    const { env, warn } = this.#context;
    for (const line of [...Undoes, ...Plan.Changes]) warn(line);
    await confirm(env, "Undo that, and deploy your files?", false);
  }

  async #offerSafe({ NewImages, IsSafe, Warnings }: DeployAnswer): Promise<void> {
    if (!NewImages || IsSafe) return;
    for (const warning of Warnings) this.#context.warn(warning);
    this.#answers = { ...this.#answers, Safe: await offerSafe(this.#context, NewImages) };
  }

  /** Mentions `--safe` if new images meet the stack's data, and nobody has decided about that. */
  #withSafeNote(answer: DeployAnswer): DeployAnswer {
    const isUndecided = this.#answers.Safe === undefined && !answer.IsSafe;
    if (answer.NewImages && isUndecided && !this.#flags.quiet) {
      this.#context.warn(unsafeNote(answer.NewImages));
    }
    return answer;
  }
}

/** A folder is named by its absolute path, and a volume as it is typed. */
function dataName(typed: string, cwd: string): string {
  if (typed.startsWith("/")) return cleanPath(typed);
  return typed.startsWith(".") ? cleanPath(`${cwd}/${typed}`) : typed;
}
