import { withCause } from "@/src/base/errors.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addKeptFlags, deployKept, keptFile } from "./kept_file.ts";
import { managersStack } from "./stack_details.ts";

export const verb = defineVerb({
  define: (command) =>
    addKeptFlags(command.argument("<stack>", "Name"))
      .addHelpText("after", "\nThe editor is $VISUAL, $EDITOR or vi.")
      .examples("fleet stack edit shop", "fleet stack edit --prune shop"),
  async run(context, [stack = ""], flags) {
    const opened = await managersStack(context.client, stack);
    const before = await keptFile(context, stack, "latest");
    const after = await context.env.edit("compose.yaml", before);
    if (after === before) return context.print("The file is unchanged.");
    try {
      return await deployKept(context, stack, after, flags, opened);
    } catch (error) {
      await keepText(context, stack, after);
      throw error;
    }
  },
});

/** Maximum number of saved edits per stack. Once it is reached, the last file is overwritten. */
const MAX_KEPT = 20;

/**
 * After a failure, saves the edited text in the working directory. The edits would otherwise be
 * lost, because the editor's temporary file has already been deleted. Files saved after earlier
 * failures are kept.
 */
async function keepText({ env, warn }: VerbContext, stack: string, text: string): Promise<void> {
  const folder = env.cwd().replace(/\/$/, "");
  let name = `${stack}.edited.yaml`;
  for (let n = 2; n <= MAX_KEPT && await env.exists(`${folder}/${name}`); n++) {
    name = `${stack}.edited-${n}.yaml`;
  }
  const path = `${folder}/${name}`;
  try {
    await env.replaceFile(path, new TextEncoder().encode(text));
    // The text needs the variables and files of the stored version, which only an edit has.
    warn(
      `Your text is in ${path}: correct it, and use VISUAL="cp ${name}" fleet stack edit ${stack}`,
    );
  } catch (error) {
    warn(withCause(`Your text could not be saved as ${path}`, error));
  }
}
