/** Compares the flags of each verb with the help of the real Docker Compose. */
import { define } from "@/cli/compose/group.ts";
import { COMPOSE } from "@/cli/compose/verbs.ts";
import { FleetCommand } from "@/cli/fleet_command.ts";
import type { HomeHost } from "../home_server/home_host.ts";

/** Returns the flags that fleet neither takes in the same form, nor refuses with a way out. */
export async function unknownFlags(host: HomeHost): Promise<string[]> {
  const unknown: string[] = [];
  for (const verb of ["", ...Object.keys(COMPOSE)]) {
    const command = new FleetCommand();
    if (verb) (await COMPOSE[verb]!.load!()).verb.define(command);
    else define(command);
    const help = await host.sh(`docker compose ${verb} --help`);
    const flags = [...help.matchAll(/^ {2}(?:(-\w), | {4})(--[\w-]+)( \S)?/gm)];
    if (flags.length === 0) unknown.push(`the help of ${verb} has no flag`);
    for (const [, short, long, value] of flags) {
      const [own, ownShort] = [long, short ?? long]
        .map((name) => command.options.find((one) => one.long === name || one.short === name));
      const isSame = own?.required === (value !== undefined) && !own.negate &&
        own.attributeName() === ownShort?.attributeName();
      // Compose lists this flag of the group under each verb.
      if (!isSame && long !== "--dry-run") unknown.push(`${verb} ${long}`);
    }
  }
  return unknown;
}
