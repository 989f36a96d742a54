import type { IssuedToken } from "@/src/model/cluster/cluster.ts";
import { humanDuration } from "@/src/base/duration.ts";
import { addListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, labelsText, shortId } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    ID: "ID",
    Role: "ROLE",
    Uses: "USES LEFT",
    Expires: "EXPIRES",
    Labels: "NODE LABELS",
    CreatedAt: "CREATED",
  },
};

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command).addHelpText("after", "\nFilters: id, role, node.label.").examples(
      "fleet token ls",
      "fleet token ls -q --filter role=manager",
    ),
  async run({ client, env }, _args, flags) {
    const query = { filters: filtersText(flags.filter) };
    const tokens = await client.get<Omit<IssuedToken, "Secret">[]>("/fleet/tokens", { query });
    const now = env.now();
    const rows = tokens.map((token) => ({
      ID: flags.quiet ? token.ID : shortId(token.ID),
      Role: token.Role,
      Uses: token.UsesLeft === undefined ? "any" : String(token.UsesLeft),
      Expires: expiry(token.ExpiresAt, now),
      Labels: labelsText(token.NodeLabels),
      CreatedAt: ago(token.CreatedAt, now),
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});

function expiry(time: string | undefined, now: number): string {
  if (time === undefined) return "never";
  const left = Date.parse(time) - now;
  return left <= 0 ? "expired" : `in ${humanDuration(left).toLowerCase()}`;
}
