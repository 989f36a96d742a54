import { parseDuration } from "@/src/base/duration.ts";
import { FORGES } from "@/src/features/repos/repo.model.ts";
import { segment } from "@/src/client/query.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { followRepo } from "./follow.ts";
import { settingsOf } from "./settings.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo>", "Name")
      .value("--branch <name>", "Branch to follow")
      .value("--tag <pattern>", "Follow the highest version among tags like v*, not a branch")
      .value("--every <duration>", "Time between two checks for new commits", parseDuration)
      .value("--token-file <path>", "File with a token that may read the repository over HTTPS")
      .value("--key-file <path>", "File with a private SSH key that may read the repository")
      .value("--age-key-file <path>", "File with the age key of files that sops has encrypted")
      .value(
        "--report <server>",
        `Report the status of commits to ${FORGES.join(", ")}, or none`,
        choice(...FORGES, "none"),
      )
      .value("--report-url <url>", "Web address of that server (default from the repository's)")
      .flag("-d, --detach", "Do not wait until the stacks run")
      .addHelpText("after", "\nAll other settings stay, and so does the secret of the webhook.")
      .examples(
        "fleet repo update --token-file new.token stacks",
        "fleet repo update --tag 'v2.*' stacks",
      ),
  async run(context, [name = ""], flags) {
    const body = {
      ...await settingsOf(context, flags),
      Report: flags.report === "none" ? "" : flags.report,
    };
    await context.client.post(`/fleet/repos/${segment(name)}/update`, { body });
    return flags.detach ? context.print(name) : await followRepo(context, name);
  },
});
