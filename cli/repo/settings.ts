import { NS_PER_MS } from "../../src/base/duration.ts";
import { FleetError, messageOf } from "../../src/base/errors.ts";
import type { VerbContext } from "../verb.ts";

/** The flags that `repo add` and `repo update` share. */
export interface SettingFlags {
  readonly ageKeyFile?: string;
  readonly branch?: string;
  readonly detach?: boolean;
  readonly every?: number;
  readonly keyFile?: string;
  readonly report?: string;
  readonly reportUrl?: string;
  readonly tag?: string;
  readonly tokenFile?: string;
}

/** The fields of a request for the flags that were given, except `--report`. */
export async function settingsOf(context: VerbContext, flags: SettingFlags): Promise<object> {
  return {
    ...given("Branch", flags.branch),
    ...given("Tag", flags.tag),
    ...given("ReportURL", flags.reportUrl),
    ...given("EveryMs", flags.every === undefined ? undefined : flags.every / NS_PER_MS),
    ...given("Token", await textIn(context, "--token-file", flags.tokenFile)),
    ...given("Key", await textIn(context, "--key-file", flags.keyFile)),
    ...given("AgeKey", await textIn(context, "--age-key-file", flags.ageKeyFile)),
  };
}

export const given = <T>(name: string, value: T | undefined) =>
  value === undefined ? {} : { [name]: value };

async function textIn(
  { env }: VerbContext,
  flag: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (path === undefined) return undefined;
  try {
    return new TextDecoder().decode(await env.readFile(path));
  } catch (error) {
    throw new FleetError("invalid", `${flag}: cannot read ${path}: ${messageOf(error)}`);
  }
}
