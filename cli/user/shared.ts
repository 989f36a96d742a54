import { FleetError, messageOf } from "@/src/base/errors.ts";
import { ROLES } from "@/src/model/access/roles.ts";
import { segment } from "@/src/client/query.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { choice } from "../spec/values.ts";
import type { VerbContext } from "../verb.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { sightSentence } from "@/src/features/accounts/model/sight_words.ts";
import { isLimited, type ShownUser, type UserSpec } from "@/src/features/accounts/model/user.ts";
import { linesText, wrapped } from "../render/lines.ts";

export const userPath = (name: string): string => `/fleet/users/${segment(name)}`;

/** The flags of `user add` and `user set` that define an account's permissions. */
export type RightsFlags = FlagsOf<typeof addRightsFlags>;

export function addRightsFlags<F>(command: FleetCommand<F>, preset: string) {
  return command
    .value(
      "--role <word>",
      `viewer, maintainer, deployer or administrator${preset}`,
      choice(...ROLES),
    )
    .list("--stack <pattern>", "Stack of the person, such as 'shop-*'; all others are hidden")
    .flag("--hide-others", "Give no access to hosts, even if the policy lets deployers have it")
    .value("--sign-on <login>", "Mail address or subject at the single sign-on provider");
}

export function rightsIn({ role, stack, hideOthers, signOn }: RightsFlags) {
  return {
    ...(hideOthers === undefined ? {} : { HideOthers: hideOthers }),
    ...(role === undefined ? {} : { Role: role }),
    ...(stack === undefined ? {} : { Stacks: stack }),
    ...(signOn === undefined ? {} : { SignOn: signOn }),
  };
}

/** Writes to standard error, because scripts read the name and the password. */
export function explainSight({ env, warn }: VerbContext, user: UserSpec): void {
  const width = env.stderr.isTTY ? env.stderr.columns() : Infinity;
  warn(linesText(wrapped(sightSentence(user), width, ""), false).trimEnd());
  if (isLimited(user) || user.Role === "administrator") return;
  warn(`To hide other apps: fleet user set --stack APP ${shellWord(user.Name)}`);
}

/**
 * Reads a secret from the first line of a file, or of standard input if the path is `-`.
 * @throws FleetError invalid
 */
export async function secretIn(
  { env }: VerbContext,
  flag: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (path === undefined) return undefined;
  let bytes: Uint8Array;
  try {
    bytes = path === "-" ? await env.stdin.readAll("other") : await env.readFile(path, "other");
  } catch (error) {
    throw new FleetError("invalid", `${flag}: cannot read ${path}: ${messageOf(error)}`);
  }
  const secret = new TextDecoder().decode(bytes).split(/\r?\n/, 1)[0]!;
  if (secret !== "") return secret;
  throw new FleetError("invalid", `${flag}: the first line of ${path} is empty`);
}

/** The users with these names; all users if `names` is empty. @throws FleetError not-found */
export async function usersNamed(
  { client }: VerbContext,
  names: readonly string[],
): Promise<readonly ShownUser[]> {
  const all = await client.get<ShownUser[]>("/fleet/users");
  if (names.length === 0) return all;
  return names.map((name) => {
    const found = all.find(({ Name }) => Name.toLowerCase() === name.toLowerCase());
    if (found) return found;
    throw new FleetError("not-found", `user ${name} not found: fleet user ls shows all`);
  });
}
