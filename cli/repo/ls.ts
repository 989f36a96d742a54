import { type ListedRepo, shortCommit, stackState } from "@/src/features/repos/repo_state.model.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: { Name: "REPO", Stack: "STACK", Commit: "COMMIT", At: "DEPLOYED", State: "STATE" },
  id: "Name",
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command).examples("fleet repo ls", "fleet repo ls --format json"),
  async run({ client, env, warn }, _args, flags) {
    const repos = await client.get<ListedRepo[]>("/fleet/repos");
    const rows = repos.flatMap((repo) => {
      const { Name } = repo.Spec;
      const own = {
        Name,
        Stack: "",
        Commit: shortCommit(repo.Commit ?? ""),
        At: "",
        State: repo.Problem ?? repo.Troubles.find(({ stack }) => stack === undefined)?.text ??
          (repo.LookedAt === undefined ? "is being read" : ""),
      };
      const stacks = repo.Stacks.map((stack) => ({
        Name,
        Stack: stack.Name,
        Commit: shortCommit(stack.Commit ?? ""),
        At: stack.At === undefined ? "" : ago(stack.At, env.now()),
        State: stackState(repo, stack.Name),
      }));
      return flags.quiet || own.State !== "" || stacks.length === 0 ? [own, ...stacks] : stacks;
    });
    const shown = flags.quiet ? rows.filter(({ Stack }) => Stack === "") : rows;
    show(env, renderList(SHAPE, shown, flags));
    for (const { Stack } of flags.quiet ? [] : repos.flatMap(({ Warned = [] }) => Warned)) {
      warn(`The last deployment of ${Stack} has warnings: fleet stack history --log ${Stack}`);
    }
  },
});
