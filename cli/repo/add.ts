import { parseDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { checkRepoUrl, FORGES } from "@/src/features/repos/repo.model.ts";
import { type ListedRepo, repoNameIn } from "@/src/features/repos/repo_state.model.ts";
import { segment } from "@/src/client/query.ts";
import { choice } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { followRepo } from "./follow.ts";
import { settingsOf } from "./settings.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<url>", "https://HOST/PATH or git@HOST:PATH")
      .value("--name <string>", "Name in the cluster (default the last part of the address)")
      .value("--branch <name>", "Branch to follow (default the repository's own)")
      .value("--tag <pattern>", "Follow the highest version among tags like v*, not a branch")
      .value("--path <folder>", "Folder in the repository with the stacks (default all)")
      .value(
        "--every <duration>",
        "Time between two checks for new commits (default 2m)",
        parseDuration,
      )
      .value("--token-file <path>", "File with a token that may read the repository over HTTPS")
      .value("--key-file <path>", "File with a private SSH key that may read the repository")
      .value("--age-key-file <path>", "File with the age key of files that sops has encrypted")
      .flag("--prune", "Remove stacks and services that leave the repository")
      .value(
        "--rules <word>",
        "Read files without x-fleet-rules as compose or swarm does",
        choice("compose", "swarm"),
      )
      .flag("--approve", "Wait for fleet repo approve before each change")
      .flag("--webhook", "Print a secret for webhooks, so that changes arrive at once")
      .value(
        "--report <server>",
        `Report the status of commits to ${FORGES.join(", ")}`,
        choice(...FORGES),
      )
      .value("--report-url <url>", "Web address of that server (default from the repository's)")
      .flag("-d, --detach", "Do not wait until the stacks run")
      .flag("--dry-run", "Only show what would be deployed")
      .addHelpText(
        "after",
        "\nEach folder with a compose file is a stack with the folder's name. A new commit is deployed by itself.",
      )
      .examples(
        "fleet repo add https://git.example.com/home/stacks",
        "fleet repo add --key-file deploy_key --path production --prune git@git.example.com:home/stacks",
      ),
  async run(context, [url = ""], flags) {
    const { client, print } = context;
    checkRepoUrl(url);
    const name = flags.name ?? repoNameIn(url);
    if (flags.tokenFile !== undefined && url.startsWith("http:")) {
      context.warn("Others in the network can read the token: use an address with https://");
    }
    const { Hook } = await client.post<{ Hook?: string }>("/fleet/repos", {
      body: {
        Name: name,
        URL: url,
        ...await settingsOf(context, flags),
        Path: flags.path?.replace(/^(\.?\/)+|\/+$/g, "") || undefined,
        Prune: flags.prune,
        Rules: flags.rules,
        Approve: flags.approve ?? flags.dryRun,
        Report: flags.dryRun ? undefined : flags.report,
        Hook: flags.dryRun ? undefined : flags.webhook,
      },
    });
    if (flags.dryRun) return await showOnly(context, name);
    if (Hook !== undefined) {
      print(`Webhook: POST to the dashboard's address with the path /hooks/${name}`);
      print(`Its secret: ${Hook}`);
    }
    if (flags.detach) return print(name);
    const code = await followRepo(context, name);
    const path = `/fleet/repos/${segment(name)}`;
    const { Commit } = await client.get<ListedRepo>(path);
    if (Commit !== undefined) return code;
    // The repository could not be read even once. Remove it, so that the next attempt can use the
    // same name.
    await client.remove(path);
    throw new FleetError("unavailable", "the repository was not added");
  },
});

/**
 * For `--dry-run`: shows what the repository would change, and removes the repository from the
 * cluster again.
 */
async function showOnly(context: VerbContext, name: string): Promise<number> {
  const { client, env, print } = context;
  const path = `/fleet/repos/${segment(name)}`;
  const control = new AbortController();
  const stopListening = env.onInterrupt(() => control.abort());
  try {
    const code = await followRepo({ ...context, print: () => {} }, name, control.signal);
    const { Stacks } = await client.get<ListedRepo>(path);
    for (const { Name, Waiting, Problem } of Stacks) {
      print(`${Name}:${Problem === undefined ? Waiting ? "" : " no change" : ` ${Problem}`}`);
      for (const line of Waiting ?? []) print(`  ${line}`);
    }
    return code;
  } finally {
    stopListening();
    await client.remove(path);
  }
}
