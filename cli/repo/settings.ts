import { NS_PER_MS } from "@/src/base/duration.ts";
import { readText } from "../read_text.ts";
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
  const textIn = (flag: string, path?: string) =>
    path === undefined ? undefined : readText(context.env, path, flag);
  return {
    Branch: flags.branch,
    Tag: flags.tag,
    ReportURL: flags.reportUrl,
    EveryMs: flags.every === undefined ? undefined : flags.every / NS_PER_MS,
    Token: await textIn("--token-file", flags.tokenFile),
    Key: await textIn("--key-file", flags.keyFile),
    AgeKey: await textIn("--age-key-file", flags.ageKeyFile),
  };
}
