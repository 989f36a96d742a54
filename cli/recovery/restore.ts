import { FleetError } from "@/src/base/errors.ts";
import type { CliEnvironment } from "../environment.ts";
import { OVERWRITE } from "../volume/overwrite.ts";
import { restoreFromRepository } from "./from_repository.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { ensureAgent } from "../ensure_agent.ts";
import { defineVerb } from "../verb.ts";
import { confirm } from "../confirm.ts";
import { factsText, inspectBackup } from "./facts.ts";
import type { BackupFacts } from "@/src/model/cluster/backup.ts";
import { isStackName } from "./named_stack.ts";
import { addPassphraseFlag, passphrase, passphraseHeader } from "./passphrase.ts";
import { leavable } from "../jobs/follow.ts";
import { isRemoteRepository } from "@/src/features/volumes/replace/model/repository_access.ts";

export const verb = defineVerb({
  define: (command) =>
    addPassphraseFlag(
      command.argument("<source>", "The backup repository, or a file that fleet backup wrote"),
    )
      .value("--password-file <path>", "File with the repository's password (default a prompt)")
      .list(
        "-e, --env <KEY=VALUE>",
        "Variable with a key of the storage; KEY takes this shell's value",
      )
      .value("--snapshot <id>", "The state to take from the repository (default the newest)")
      .flag("--state-only", "Keep the other nodes and their data, as with a file")
      .value(
        "--advertise-addr <address>",
        "Address for other nodes (default the backup's if this machine has it, else its own)",
      )
      .value(
        "--listen-addr <address>",
        "Address to listen on (default the backup's if this machine has it, else all)",
      )
      .value("--data-path-addr <address>", "Address for traffic between containers")
      .flag("--dry-run", "Only show the contents of the backup")
      .flag(...OVERWRITE)
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nFrom a repository, everything comes back after the loss of all machines: this machine takes the old\n" +
          "leader's place, the other nodes are removed, and each app starts when its data is restored. Run the\n" +
          "command again after an interruption, or when more machines have joined: it restores nothing twice.\n" +
          "The folders of projects get their missing files back, and none is overwritten.\n" +
          "\nFrom a file, this node becomes the only manager of the cluster. If it has the address of the manager that\n" +
          "made the backup, workers reconnect and their containers keep running. With another address, run\n" +
          "fleet address --manager ADDRESS on each worker. Other managers of the backup must leave\n" +
          "(fleet leave --force) and join again. Stop the old managers first, or there will be two clusters.",
      )
      .examples(
        "fleet restore /mnt/nas/backup",
        "fleet restore -e AWS_ACCESS_KEY_ID -e AWS_SECRET_ACCESS_KEY s3:https://s3.example.com/backup",
        "fleet restore --dry-run cluster.backup",
        "fleet restore cluster.backup",
        "fleet restore --advertise-addr 192.168.10.9 cluster.backup",
      ),
  async run(context, [file = ""], flags) {
    const { client, env, print, warn } = context;
    if (await isStackName(client, file)) {
      const sentence =
        `fleet restore brings back a whole cluster from a file or repository, and not the stack ${file}: for its data, use fleet stack restore ${file}`;
      const isFile = await env.readFile(file, "backup").then(() => true, () => false);
      if (!isFile && !await isRepository(env, file)) throw new FleetError("not-found", sentence);
      warn(sentence);
    }
    if (flags.passwordFile !== undefined || await isRepository(env, file)) {
      const passwordFile = flags.passwordFile ?? flags.passphraseFile;
      return await restoreFromRepository(context, file, {
        ...flags,
        ...(passwordFile && { passwordFile }),
      });
    }
    if (flags.snapshot !== undefined || flags.env?.length) {
      throw new FleetError(
        "invalid",
        `--snapshot and --env need a repository, and ${file} is none`,
      );
    }
    const bytes = await env.readFile(file, "backup");
    const word = await passphrase(env, flags, "known");
    await ensureAgent(context);
    const found = await inspectBackup(client, bytes, word);
    env.stdout.write(factsText(found, env.now()));
    if (flags.dryRun) {
      print("\nNothing was changed.");
      const { Swarm } = await client.get<ApiInfo>("/info");
      if ((Swarm?.LocalNodeState ?? "inactive") !== "inactive") {
        print(
          'A restore is refused because this node is in a cluster: run "fleet leave --force" first.',
        );
      }
      return;
    }
    await confirm(
      env,
      "\nMake this node the only manager of that cluster? All of its old managers must be stopped.",
      flags.yes,
    );
    const restoring = client.post<BackupFacts>("/fleet/backup/restore", {
      bytes,
      headers: passphraseHeader(word),
      query: {
        advertiseAddr: flags.advertiseAddr,
        listenAddr: flags.listenAddr,
        dataPathAddr: flags.dataPathAddr,
      },
    });
    const facts = await leavable(
      context,
      () => [
        'The restore of the cluster may continue in the background; "fleet node ls" shows whether it is back',
      ],
      () => restoring,
    );
    print(`\nRestored: this node (${facts.NodeID}) is the cluster's only manager.`);
    const others = facts.Managers - 1;
    if (others > 0) {
      print(
        `The ${others} other manager${
          others === 1 ? "" : "s"
        } of the backup must leave and join again: on each, "fleet leave --force", then the command of "fleet join-token manager".`,
      );
    }
    print('"fleet node ls" shows which workers are back; "fleet doctor" shows remaining problems.');
  },
});

/** A folder of restic has the file `config`. */
async function isRepository(env: CliEnvironment, source: string): Promise<boolean> {
  const isFile = (path: string) => env.readFile(path, "backup").then(() => true, () => false);
  return isRemoteRepository(source) ? !await isFile(source) : await isFile(`${source}/config`);
}
