/**
 * Sends a deployment to the manager. If the manager answers without deploying, so that the person
 * can be asked or told first, the sender does that and sends the request again.
 */
import { confirm, mayAsk } from "../confirm.ts";
import { offerSafe, unsafeNote } from "./follow_update.ts";
import type { VerbContext } from "../verb.ts";
import type { DeployAnswer, DeployRequest } from "@/src/features/stacks/request/request.model.ts";

interface SenderOptions {
  readonly submit: (request: DeployRequest) => Promise<DeployAnswer>;
  readonly flags: {
    readonly dryRun?: boolean;
    readonly ignoresOrphans?: boolean;
    readonly quiet?: boolean;
    readonly safe?: boolean;
    readonly yes?: boolean;
  };
}

export class DeploySender {
  readonly #context: VerbContext;
  readonly #options: SenderOptions;
  /** Gets the person's answers. */
  #request: DeployRequest;

  constructor(context: VerbContext, request: DeployRequest, options: SenderOptions) {
    this.#context = context;
    this.#request = request;
    this.#options = options;
  }

  /** Returns the manager's last answer, whose warnings are printed. */
  async send({ DryRun }: { readonly DryRun: boolean }): Promise<DeployAnswer> {
    const { flags } = this.#options;
    const canAsk = !DryRun && mayAsk(this.#context.env, flags);
    const OfferSafe = canAsk && flags.safe === undefined;
    const asked = { DryRun, Pull: false, ...(OfferSafe && { OfferSafe }) };
    // A takeover has shown its plan, and its app is down by now.
    const first = DryRun || this.#request.Takeover
      ? await this.#options.submit({ ...this.#request, ...asked })
      : await this.#askBeforeUndo(asked);
    const chosen = await this.#maybeOfferSafe(first, OfferSafe);
    const answer = await this.#maybePull(chosen, DryRun);
    for (const warning of answer.Warnings) this.#context.warn(warning);
    this.#warnOfOrphans(answer);
    return answer;
  }

  /** Asks first if the files undo a newer deployment, a `secret update` or a `config update`. */
  async #askBeforeUndo(asked: Partial<DeployRequest>): Promise<DeployAnswer> {
    const { env, warn } = this.#context;
    const { submit, flags } = this.#options;
    const answer = await submit({ ...this.#request, ...asked, AskBeforeUndo: true });
    if (!answer.Undoes) return answer;
    for (const sentence of answer.Undoes) warn(sentence);
    if (!flags.yes) { for (const line of answer.Plan.Changes) warn(line); }
    await confirm(env, "Undo that, and deploy your files?", flags.yes);
    return await submit({ ...this.#request, ...asked });
  }

  /** If new images will meet the stack's data, offers a safe update, or else mentions it. */
  async #maybeOfferSafe(answer: DeployAnswer, canOffer: boolean): Promise<DeployAnswer> {
    const { flags, submit } = this.#options;
    if (flags.safe !== undefined || !answer.NewImages || answer.IsSafe) return answer;
    if (!canOffer) {
      if (!flags.quiet) this.#context.warn(unsafeNote(answer.NewImages));
      return answer;
    }
    for (const warning of answer.Warnings) this.#context.warn(warning);
    this.#request = { ...this.#request, Safe: await offerSafe(this.#context, answer.NewImages) };
    return await submit({ ...this.#request, Pull: false });
  }

  /** A pull can take minutes, so the person first learns which images the manager pulls. */
  async #maybePull(answer: DeployAnswer, DryRun: boolean): Promise<DeployAnswer> {
    const { flags, submit } = this.#options;
    if (answer.Pulls.length === 0 || flags.dryRun) return answer;
    if (!flags.quiet) { for (const image of answer.Pulls) this.#context.print(`Pulling ${image}`); }
    return await submit({ ...this.#request, DryRun, Pull: true });
  }

  /** `fleet up` names the services that run, but are no longer in the file. */
  #warnOfOrphans({ Plan }: DeployAnswer): void {
    if (!this.#request.Selection || this.#options.flags.ignoresOrphans) return;
    const orphans = Plan.Services.filter(({ Step }) => Step === "stay").map(({ Name }) => Name);
    if (orphans.length === 0) return;
    this.#context.warn(`Not in the file: ${orphans.join(", ")}; --remove-orphans removes them.`);
  }
}
