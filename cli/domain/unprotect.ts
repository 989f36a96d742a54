import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import { openTo } from "@/src/features/domains/model/open_to.ts";
import { protectionPath } from "@/src/features/domains/model/protection_path.ts";
import { domainName, parseDomain } from "@/src/model/domains/domain.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

const NOTES = `A login or an allow= stays with its domain when a file no longer has it, and when
the app is renamed or removed. This command ends it. What the service's labels
still name stays: delete it from the file, and run fleet up first.`;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<domain...>", "Names, as fleet domain ls shows them")
      .addHelpText("after", `\n${NOTES}`)
      .examples("fleet domain unprotect photos.example.com"),
  async run(context, given) {
    const { client, print } = context;
    const ended: string[] = [];
    const names = given.map((text) => domainName(parseDomain(text)));
    const code = await forEachReference(
      { ...context, print: (name) => ended.push(name) },
      names,
      async (name) => {
        await client.request("DELETE", protectionPath(name));
      },
    );
    if (ended.length === 0) return code;
    const domains = await client.get<ListedDomain[]>("/fleet/domains");
    for (const name of ended) {
      const domain = domains.find(({ Name }) => Name === name);
      print(
        domain
          ? `${name} is open to ${openTo(domain).join(", ")}`
          : `${name} has no protection of its own`,
      );
    }
    return code;
  },
});
