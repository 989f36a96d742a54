import { shellWord } from "../../src/base/shell_words.ts";
import type { ListedRepo } from "../../src/features/repos/model/repo_state.ts";
import type { ApiClient } from "../client.ts";
import { ConnectError } from "../client.ts";
import { ok, warning } from "./findings.ts";
import type { Finding } from "./findings.ts";

/**
 * Warnings for Git repositories that cannot be read, and for stacks that are not up to date with
 * their repository.
 */
export async function repos(client: ApiClient): Promise<Finding[]> {
  // Report nothing if the manager answers with an error: an older version has no such API path.
  const all = await client.get<ListedRepo[]>("/fleet/repos").catch((error: unknown) => {
    if (error instanceof ConnectError) throw error;
    return [];
  });
  const found = all.flatMap(({ Spec, Troubles }) => {
    const name = shellWord(Spec.Name);
    return Troubles.map(({ stack, text, waits }) =>
      warning(
        stack === undefined ? `repo ${Spec.Name}` : `stack ${stack} of repo ${Spec.Name}`,
        text,
        waits ? `fleet repo approve ${name}` : `after fixing it: fleet repo sync ${name}`,
      )
    );
  });
  if (found.length > 0 || all.length === 0) return found;
  return [ok("cluster", `stacks from Git are up to date (${all.length} repositories)`)];
}
