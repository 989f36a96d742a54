import type { DesiredStack, NetworkRequest } from "../../src/core/stack/desired.ts";
import type { ApiNetwork } from "../../src/client/api_types.ts";

/**
 * Returns a message for each of the stack's networks whose settings differ from those in the
 * compose file. The differences are only reported, because a deployment cannot change a network
 * while tasks are attached to it.
 */
export function changedNetworks(
  { networks }: DesiredStack,
  existing: readonly ApiNetwork[],
): string[] {
  return networks.flatMap((wanted) => {
    const found = existing.find(({ Name }) => Name === wanted.Name);
    const differences = found ? differencesOf(wanted, found) : [];
    return differences.length === 0 ? [] : [
      `network ${wanted.Name} is not changed (${
        differences.join("; ")
      }): to change it, remove the services that use it, run "fleet network rm ${wanted.Name}" and deploy again`,
    ];
  });
}

/** Lists the settings that differ. Settings that the API does not report are not compared. */
function differencesOf(wanted: NetworkRequest, found: ApiNetwork): string[] {
  const differences: string[] = [];
  const compare = (name: string, is: unknown, should: unknown) => {
    if (is !== should) {
      differences.push(`${name} is ${shown(is)}, but ${shown(should)} in the file`);
    }
  };
  const { Driver, Internal, Attachable, Options, IPAM } = found;
  if (Driver !== undefined) compare("driver", Driver, wanted.Driver);
  if (Internal !== undefined) compare("internal", Internal, wanted.Internal);
  if (Attachable !== undefined) compare("attachable", Attachable, wanted.Attachable);
  if (Options) {
    for (const name of new Set([...Object.keys(wanted.Options ?? {}), "encrypted"])) {
      compare(name, Options[name], wanted.Options?.[name]);
    }
  }
  const subnets = IPAM?.Config?.map(({ Subnet }) => Subnet);
  for (const { Subnet } of wanted.IPAM?.Config ?? []) {
    if (Subnet && subnets && !subnets.includes(String(Subnet))) {
      compare("subnet", subnets.join(", "), Subnet);
    }
  }
  return differences;
}

/**
 * Formats a setting. An empty value is shown as "set", because options such as `encrypted` have no
 * value.
 */
function shown(value: unknown): string {
  return value === undefined ? "not set" : value === "" ? "set" : String(value);
}
