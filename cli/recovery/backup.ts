import { FleetError, kindOf } from "@/src/base/errors.ts";
import type { CliEnvironment } from "../environment.ts";
import { confirm } from "../confirm.ts";
import { defineVerb } from "../verb.ts";
import { factsText, inspectBackup, sizeText } from "./facts.ts";
import { isStackName } from "./named_stack.ts";
import { addPassphraseFlag, passphrase, passphraseHeader } from "./passphrase.ts";
import { passphraseWarning } from "@/src/model/cluster/passphrase.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addPassphraseFlag(addJsonFlag(command).argument("<file>", "File to write"))
      .flag("--inspect", "Only show the contents of an existing backup")
      .flag("--force", "Replace an existing file")
      .flag("-q, --quiet", "Print errors only")
      .addHelpText(
        "after",
        "\nThe file contains all services, networks, secrets and configs, the nodes, the root CA and the join\n" +
          "tokens, all from the same moment; the cluster keeps running. The file is encrypted with the passphrase\n" +
          "and checked by reading it back. It does not contain the data of apps: fleet stack backup saves that.",
      )
      .examples(
        "fleet backup cluster.backup",
        "fleet backup --passphrase-file /root/backup.pass /srv/backup/$(date +%F).fleet",
        "fleet backup --inspect cluster.backup",
      ),
  async run({ client, env, print, warn }, [file = ""], flags) {
    if (flags.inspect) {
      const bytes = await env.readFile(file, "backup");
      const facts = await inspectBackup(client, bytes, await passphrase(env, flags, "known"));
      if (flags.format === "json") return printJson({ print }, facts);
      return env.stdout.write(factsText(facts, env.now()));
    }
    const isStack = await isStackName(client, file);
    if (isStack) {
      warn(
        `This writes the cluster's settings to a file named ${file}, without any data of the stack ${file}. To back up the stack's data: fleet stack backup ${file}`,
      );
    }
    if (!flags.force && await exists(env, file)) {
      throw new FleetError("conflict", `${file} exists: choose another name, or add --force`);
    }
    if (isStack && flags.passphraseFile === undefined) {
      await confirm(env, "Write that file?", flags.force, "--force");
    }
    const word = await passphrase(env, flags, "new");
    const weak = passphraseWarning(word);
    if (weak) warn(`Warning: ${weak}`);
    const response = await client.request("POST", "/fleet/backup", {
      headers: passphraseHeader(word),
    });
    const bytes = new Uint8Array(await response.arrayBuffer());
    await env.replaceFile(file, bytes);
    // Read the file back: a backup that cannot be opened is useless.
    const facts = await inspectBackup(client, await env.readFile(file, "backup"), word).catch(
      (cause) => {
        throw new FleetError("corrupt", `${file} was written but cannot be read back`, { cause });
      },
    );
    if (flags.format === "json") return printJson({ print }, facts);
    if (flags.quiet) return;
    env.stdout.write(factsText(facts, env.now()));
    print(`\nWritten to ${file} (${sizeText(bytes.length)}) and read back successfully.`);
    print("It has no volumes or folders of your apps: fleet stack backup saves those.");
    print("Store the passphrase in another place; the backup cannot be opened without it.");
  },
});

function exists(env: CliEnvironment, file: string): Promise<boolean> {
  // Only a "not found" error proves that nothing exists at the path. Reading also fails if the path
  // is a folder or another user's file.
  return env.readFile(file, "other").then(() => true, (error) => kindOf(error) !== "not-found");
}
