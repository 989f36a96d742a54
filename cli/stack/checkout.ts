/** `fleet stack checkout`: writes a project's files from the cluster into a folder on this machine. */
import { FleetError } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { segment } from "@/src/client/query.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import type { Checkout } from "@/src/features/stacks/read/checkout.model.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { CliEnvironment } from "../environment.ts";
import { ago } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { checkoutEntries, type Entries, isMark } from "./checkout_entries.ts";
import { writeOwnFolder } from "./checkout_own_folder.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name")
      .argument("[folder]", "Folder for the files (default the stack's name)")
      .flag("-y, --yes", "Do not ask before files of the project's own folder are replaced")
      .addHelpText(
        "after",
        "\nWrites the compose files, .env, secrets and mounted files. The app's data stays where it is, and\n" +
          "fleet up in the folder keeps using it. The project's own folder is brought up to date, and keeps the\n" +
          "replaced files in .fleet-replaced. In any other folder, no file is replaced. For administrators only.",
      )
      .examples("fleet stack checkout shop", "fleet stack checkout shop ~/apps/shop"),
  async run(context, [stack = "", given = stack], { yes }) {
    const { client, env, print, warn } = context;
    const home = env.variable("HOME") ?? "/root";
    const folder = cleanPath(absolutePath(given, { folder: env.cwd(), home }));
    const body = { FolderName: folder.split("/").at(-1), Folder: folder };
    const path = `/fleet/stacks/${segment(stack)}/checkout`;
    const checkout = await client.post<Checkout>(path, { body });

    const { Mark, Time, Author, Notes, Project, Command, Own } = checkout;
    // Files from a deployer go only into a new folder, and are never mounted in place.
    const own = checkout.IsTrusted ? Own : undefined;
    if (own) await writeOwnFolder(context, checkout, own, yes);
    else {
      const missing = await missingEntries(env, checkout, { folder, given });
      await (await env.newEntries()).createEntries(missing);
    }

    const version = `version ${Mark.Version}, deployed ${
      ago(Time, env.now()).toLowerCase()
    } by ${Author}`;
    print(printableLine(`Checked out ${stack} into ${given}: ${version}`));
    for (const note of Notes) warn(printableLine(`Note: ${note}`));
    const isProject = Project === "" || (own !== undefined && own.Root !== folder);
    const project = isProject ? given : `${given}/${Project}`;
    print(printableLine(`To deploy it: cd ${shellWord(project)} && ${Command}`));
  },
});

/**
 * The entries that the folder lacks, by their absolute paths.
 * @throws FleetError conflict if the folder has other files in their place, or must not get them
 */
async function missingEntries(
  env: CliEnvironment,
  checkout: Checkout,
  { folder, given }: { readonly folder: string; readonly given: string },
): Promise<Entries> {
  const refusal = (cause: string) =>
    new FleetError("conflict", printableLine(`${cause}: choose a new folder`));
  // A deployer could otherwise put a file such as `.ssh/authorized_keys` into a person's folder.
  if (!checkout.IsTrusted && await env.exists(folder)) {
    throw refusal(`${given} exists, and the files may be from people who are not administrators`);
  }
  const { compareEntry } = await env.newEntries();
  const missing: Entries = new Map();
  const others: string[] = [];
  let hasOwnFiles = false;
  for (const [name, entry] of checkoutEntries(checkout)) {
    const path = name === "" ? folder : `${folder}/${name}`;
    const state = await compareEntry(path, entry);
    if (state === "missing") missing.set(path, entry);
    if (state === "other" && name === "") throw refusal(`${given} is no folder`);
    if (state === "other") others.push(name);
    hasOwnFiles ||= state !== "missing" && entry.kind === "file";
  }
  // Here, a mark would end the mounts of the folder's own files.
  if (folder === checkout.From && hasOwnFiles && [...missing.keys()].some(isMark)) {
    throw refusal(`${given} is the project's own folder`);
  }
  if (others.length > 0) throw refusal(`${given} has another ${others.slice(0, 3).join(", ")}`);
  return missing;
}
