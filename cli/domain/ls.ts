import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { defineVerb } from "../verb.ts";
import { openTo } from "@/src/features/domains/model/open_to.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    Name: "DOMAIN",
    Target: "LEADS TO",
    Certificate: "CERTIFICATE",
    OpenTo: "OPEN TO",
    Problem: "PROBLEM",
  },
  id: "Name",
};

const HOW_TO_ADD = `To add a domain, give a service x-domains: ["photos.example.com:8000"] in its
compose file, and run fleet up. "fleet domain --help" has an example.`;

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command).addHelpText("after", `\n${HOW_TO_ADD}`).examples("fleet domain ls"),
  async run({ client, env, warn }, _args, flags) {
    const domains = await client.get<ListedDomain[]>("/fleet/domains?unused=true");
    const rows = domains.map((domain) => ({
      Name: domain.Name,
      Target: targetText(domain),
      Certificate: certificateText(domain),
      OpenTo: openTo(domain).join(", "),
      Problem: domain.Problem ?? "",
    }));
    show(env, renderList(SHAPE, rows, flags));
    if (rows.length === 0 && !flags.quiet && !flags.format) warn(HOW_TO_ADD);
  },
});

function targetText({ IsUnused, To, Service, Port }: ListedDomain): string {
  if (IsUnused) return `nothing (was ${Service})`;
  return To ?? `${Service}:${Port}`;
}

function certificateText({ Signer, Until = "" }: ListedDomain): string {
  if (Signer === undefined) return "none";
  const whose = { public: "public", cluster: "of the cluster", own: "your own" }[Signer];
  return `${whose}, until ${Until.slice(0, 10)}`;
}
