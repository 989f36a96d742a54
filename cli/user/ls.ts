import { isLimited, type ShownUser } from "@/src/features/accounts/model/user.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    Name: "USER",
    Role: "ROLE",
    Stacks: "STACKS",
    Login: "LOGS IN BY",
    Sessions: "SESSIONS",
    Tokens: "TOKENS",
    CreatedAt: "CREATED",
  },
  id: "Name",
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command).examples("fleet user ls", "fleet user ls --format json"),
  async run({ client, env }, _args, flags) {
    const users = await client.get<ShownUser[]>("/fleet/users");
    const rows = users.map((user) => ({
      Name: user.Name,
      Role: user.Role,
      Stacks: `${user.Stacks?.join(", ") ?? "all"}${isLimited(user) ? " (sees no others)" : ""}`,
      Login: loginOf(user),
      Sessions: String(user.Sessions.length),
      Tokens: String(user.Tokens.length),
      CreatedAt: ago(user.CreatedAt, env.now()),
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});

function loginOf({ Disabled, HasPassword, Factor, SignOn }: ShownUser): string {
  if (Disabled) return "disabled";
  const ways = [
    ...HasPassword ? [Factor ? "password and code" : "password"] : [],
    ...SignOn ? [SignOn] : [],
  ];
  return ways.join(", ") || "certificate, tokens";
}
