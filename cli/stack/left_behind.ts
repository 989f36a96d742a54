/** An edit in the cluster leaves the project's files behind. `up` and `eject` first settle that. */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import {
  behindSentence,
  type ImageBehind,
} from "@/src/features/stacks/images/model/image_behind.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { confirm, mayAsk, offer } from "../confirm.ts";
import type { VerbContext } from "../verb.ts";
import { FileEdits, type KeptSource } from "./file_edits.ts";
import { keptFile } from "./kept_file.ts";

export interface Settled {
  /** Read again, if the files were changed. */
  readonly input: StackInput;
  /** The part of a request with which the person accepts older images, and the loss of edits. */
  readonly consent: { readonly GoesBack?: true; readonly DropsEdits?: true };
}

/**
 * Names the edits that the files lack. On a terminal, it offers to write them into the files, and
 * asks before it goes on without them. Elsewhere, it needs `--yes`, and even then the manager
 * refuses an older image.
 * @throws FleetError canceled, invalid
 */
export async function settleFiles(
  context: VerbContext,
  input: StackInput,
  { Name: stack, Edited, HasEdits }: StackDetails,
  flags: { readonly yes?: boolean; readonly dryRun?: boolean },
): Promise<Settled> {
  if (!HasEdits) return { input, consent: {} };
  const { env, warn } = context;
  const edits = new FileEdits(env, input);
  if (Edited) {
    const read = (version: number) => keptSource(context, stack, version);
    await edits.merge(...await Promise.all([read(Edited.Base), read(Edited.Version)]));
  }
  const lacking = [
    ...[...edits.changed().keys()].map((one) => edits.nameOf(one)),
    ...edits.withheld,
  ];
  if (lacking.length > 0) {
    warn(printableLine(
      `The files here are behind: ${lacking.join(", ")} ${
        lacking.length === 1 ? "lacks" : "lack"
      } what ${Edited!.Author} has edited in the cluster (fleet stack history ${stack} ${
        Edited!.Version
      }).`,
    ));
  }
  if (!mayAsk(env, flags)) {
    if (lacking.length === 0 || flags.dryRun) return { input, consent: {} };
    // The manager's refusal of an older image says more, and `--yes` would not help.
    if (!flags.yes && (await imagesBehind(context, input)).length > 0) {
      return { input, consent: {} };
    }
    await confirm(env, "Go on without that edit?", flags.yes);
    return { input, consent: { DropsEdits: true } };
  }

  let behind = await imagesBehind(context, input);
  if (lacking.length + behind.length === 0) return { input, consent: {} };
  for (const one of behind) warn(printableLine(`${behindSentence(one)}.`));
  const merged = behind.length > 0 && await edits.read().catch(ifInvalid);
  for (const { Service, Ran } of merged ? await imagesBehind(context, merged) : []) {
    await edits.setImage(Service, Ran);
  }
  const written = await offerToWrite(context, edits);
  if (written) behind = await imagesBehind(context, written);
  if (behind.length > 0) {
    const images = behind.map(({ Image }) => Image).join(", ");
    await confirm(env, printableLine(`Start the older ${images} on the newer data?`), false);
  } else if (!written || edits.withheld.length > 0) {
    const what = written ? `${edits.withheld.join(", ")}, which fleet cannot write` : "that edit";
    await confirm(env, printableLine(`Go on without ${what}?`), false);
  }
  const goesBack = behind.length > 0 ? { GoesBack: true } as const : {};
  return { input: written ?? input, consent: { DropsEdits: true, ...goesBack } };
}

/** Returns the project with the edits, if the person has had them written. */
async function offerToWrite(
  { env, warn }: VerbContext,
  edits: FileEdits,
): Promise<StackInput | undefined> {
  const [texts, lines] = [edits.changed(), edits.lines()];
  if (texts.size === 0 || !lines || !await edits.read().catch(ifInvalid)) return undefined;
  for (const line of lines) warn(printableLine(`    ${line}`));
  const names = [...texts.keys()].map((path) => edits.nameOf(path)).join(", ");
  if (!await offer(env, printableLine(`Write this into ${names}?`))) return undefined;
  for (const [path, text] of texts) {
    await env.replaceFile(path, new TextEncoder().encode(text), "same").catch((cause) => {
      throw new FleetError("unavailable", `${path} cannot be written: change it by hand`, {
        cause,
      });
    });
  }
  return await edits.read();
}

function ifInvalid(error: unknown): undefined {
  if (kindOf(error) !== "invalid") throw error;
}

async function keptSource(
  context: VerbContext,
  stack: string,
  version: number,
): Promise<KeptSource> {
  const [File, project] = await Promise.all([
    keptFile(context, stack, version),
    context.client.get<StackProject>(`${stackPath(stack)}/versions/${version}/project`),
  ]);
  return { File, ...project };
}

/** The deployment itself reports what else is wrong with the files, and refuses these images. */
async function imagesBehind(
  { client }: VerbContext,
  { request, desired }: StackInput,
): Promise<readonly ImageBehind[]> {
  const path = `${stackPath(desired.name)}/plan`;
  const plan = await client.post<{ Behind?: ImageBehind[] }>(path, { body: request }).catch(
    () => {},
  );
  return plan?.Behind ?? [];
}
