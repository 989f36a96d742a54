import { shellWord } from "../../src/base/shell_words.ts";
import type { ListedDomain } from "../../src/features/domains/model/listed_domain.ts";
import type { ApiClient } from "../client.ts";
import { ConnectError } from "../client.ts";
import { ok, warning } from "./findings.ts";
import type { Finding } from "./findings.ts";

/** At most this many working domains are listed. */
const MAX_NAMED = 50;

function whereTo({ To, Service, Port, Until }: ListedDomain): string {
  const until = Until === undefined ? "" : `, certificate until ${Until.slice(0, 10)}`;
  return `leads to ${To ?? `${Service}:${Port}`}${until}`;
}

/** Returns a warning for each domain that has a problem, followed by the domains that work. */
export async function domains(client: ApiClient): Promise<Finding[]> {
  // Report nothing if the manager answers with an error: an older version has no such API path.
  const all = await client.get<ListedDomain[]>("/fleet/domains").catch((error: unknown) => {
    if (error instanceof ConnectError) throw error;
    return [];
  });
  const found = all.flatMap(({ Name, Problem }) =>
    Problem === undefined ? [] : [
      warning(
        `domain ${Name}`,
        Problem,
        `after fixing it: fleet domain retry ${shellWord(Name)}`,
      ),
    ]
  );
  const fine = all.filter(({ Problem }) => Problem === undefined).slice(0, MAX_NAMED);
  return [...found, ...fine.map((domain) => ok(`domain ${domain.Name}`, whereTo(domain)))];
}
