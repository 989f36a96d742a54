import type { ApiInfo } from "../../src/client/api_types.ts";
import { ensureAgent } from "../ensure_agent.ts";
import { defineVerb } from "../verb.ts";
import { confirm } from "../confirm.ts";
import { factsText, inspectBackup } from "./facts.ts";
import type { BackupFacts } from "../../src/model/backup.ts";
import { addPassphraseFlag, passphrase, passphraseHeader } from "./passphrase.ts";

export const verb = defineVerb({
  define: (command) =>
    addPassphraseFlag(command.argument("<file>", "A file that fleet backup wrote"))
      .value("--advertise-addr <address>", "Address for other nodes (default the backup's)")
      .value("--listen-addr <address>", "Address to listen on (default the backup's)")
      .value("--data-path-addr <address>", "Address for traffic between containers")
      .flag("--dry-run", "Only show the contents of the backup")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nThis node becomes the only manager of the backup's cluster. If it has the address of the manager that\n" +
          "made the backup, workers reconnect and their containers keep running. With another address, every\n" +
          "other node must leave (fleet leave --force) and join again. Other managers of the backup must always\n" +
          "do so. Stop the old managers first, or there will be two clusters.",
      )
      .examples(
        "fleet restore --dry-run cluster.backup",
        "fleet restore cluster.backup",
        "fleet restore --advertise-addr 192.168.10.9 cluster.backup",
      ),
  async run(context, [file = ""], flags) {
    const { client, env, print } = context;
    const bytes = await env.readFile(file);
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
    const facts = await client.post<BackupFacts>("/fleet/backup/restore", {
      bytes,
      headers: passphraseHeader(word),
      query: {
        advertiseAddr: flags.advertiseAddr,
        listenAddr: flags.listenAddr,
        dataPathAddr: flags.dataPathAddr,
      },
    });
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
