import { FleetError } from "@/src/base/errors.ts";
import {
  type ListedRepo,
  shortCommit,
  waitingStacks,
} from "@/src/features/repos/repo_state.model.ts";
import { confirm } from "../confirm.ts";
import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { followRepo } from "./follow.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo>", "Name")
      .flag("-d, --detach", "Do not wait until the stacks run")
      .flag("-y, --yes", "Do not ask for confirmation")
      .examples("fleet repo approve stacks"),
  async run(context, [name = ""], { detach, yes }) {
    const { client, env, print } = context;
    const path = `/fleet/repos/${segment(name)}`;
    const repo = await client.get<ListedRepo>(path);
    const { Commit = "" } = repo;
    const waiting = waitingStacks(repo);
    if (waiting.length === 0) {
      throw new FleetError("not-found", `no change of ${name} waits for approval: fleet repo ls`);
    }
    for (const { Name, Waiting = [] } of waiting) {
      print(`${Name}:`);
      for (const line of Waiting) print(`  ${line}`);
    }
    await confirm(env, `Deploy commit ${shortCommit(Commit)}?`, yes);
    await client.post(`${path}/look`, {
      body: { Approved: Commit, Stacks: waiting.map(({ Name }) => Name) },
    });
    if (detach) return;
    return await followRepo(context, name);
  },
});
