import { FleetError, messageOf } from "@/src/base/errors.ts";
import { ROLES } from "@/src/model/access/roles.ts";
import { segment } from "@/src/client/query.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { choice } from "../spec/values.ts";
import type { VerbContext } from "../verb.ts";
import { isOlder } from "@/src/base/versions.ts";
import type { FleetInfo } from "@/src/client/api_types.ts";
import { tooOldSentence } from "@/src/model/cluster/floor.ts";
import { LIMITED_ACCOUNTS, type ShownUser } from "@/src/features/accounts/model/user.ts";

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
    .list("--stack <pattern>", "Stack of the person, such as 'shop-*'")
    .flag("--hide-others", "Show the person only these stacks, and nothing of other apps")
    .value("--sign-on <login>", "Mail address or subject at the single sign-on provider");
}

/** @throws FleetError unavailable if the manager would ignore `--hide-others`, and show all apps */
export async function rightsIn(
  { client }: VerbContext,
  { role, stack, hideOthers, signOn }: RightsFlags,
) {
  const info = hideOthers ? await client.get<FleetInfo>("/fleet/info") : undefined;
  if (info && isOlder(info.Version ?? "0", "0.7.0-0")) {
    throw new FleetError("unavailable", tooOldSentence("the manager", LIMITED_ACCOUNTS));
  }
  return {
    ...(hideOthers === undefined ? {} : { HideOthers: hideOthers }),
    ...(role === undefined ? {} : { Role: role }),
    ...(stack === undefined ? {} : { Stacks: stack }),
    ...(signOn === undefined ? {} : { SignOn: signOn }),
  };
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
    bytes = path === "-" ? await env.stdin.readAll() : await env.readFile(path);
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
