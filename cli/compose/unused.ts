/** `--all-resources`: the networks and volumes that the file declares, and no service uses. */
import { networkRequest } from "@/src/core/stack/convert/desired.ts";
import { nameOf, STACK_LABEL } from "@/src/core/stack/naming.ts";
import { networkUses } from "@/src/core/stack/convert/convert_networks.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { VerbContext } from "../verb.ts";
import type { Project } from "./project.ts";

type Named = Pick<Project, "name" | "file">;

function unusedKeys(file: StackFile, section: "networks" | "volumes"): string[] {
  const used = Object.values(file.services).flatMap((entry) =>
    section === "volumes"
      ? entry.volumes?.map(({ source }) => source)
      : entry.network_mode
      ? []
      : networkUses(entry).map(([key]) => key)
  );
  return Object.entries(file[section])
    .filter(([key, { external }]) => !external && !used.includes(key)).map(([key]) => key);
}

/** The unused volumes, each with whether some node has it, and whether some service has used it. */
async function unusedVolumes({ client }: VerbContext, { name, file }: Named) {
  const keys = file ? unusedKeys(file, "volumes") : [];
  if (keys.length === 0) return [];
  const { Volumes } = await client.get<{ Volumes: readonly ListedVolume[] }>("/fleet/volumes");
  return keys.map((key) => {
    const entry = file!.volumes[key]!;
    const Name = nameOf(name, key, entry);
    const rows = Volumes.filter((row) => row.Name === Name || row.Aliases?.includes(Name));
    const hasUsers = rows.some(({ Slots, UsedAt }) => Slots?.length || UsedAt);
    return { Name, entry, exists: rows.length > 0, hasUsers };
  });
}

/** Creates the missing ones. A volume has no task that chooses its node, so it gets the connected one. */
export async function createUnused(context: VerbContext, project: Named, isDry: boolean) {
  const [{ client, warn }, { name }, file] = [context, project, project.file!];
  const create = async (kind: "Network" | "Volume", body: { readonly Name: string }) => {
    if (!isDry) await client.post(`/${kind.toLowerCase()}s/create`, { body });
    warn(`${kind} ${body.Name} ${isDry ? "would be created" : "Created"}`);
  };
  const networks = await client.get<{ Name: string }[]>("/networks");
  for (const key of unusedKeys(file, "networks")) {
    const request = networkRequest(name, key, file);
    if (!networks.some(({ Name }) => Name === request.Name)) await create("Network", request);
  }
  for (const { Name, entry, exists } of await unusedVolumes(context, project)) {
    const Labels = { ...entry.labels, [STACK_LABEL]: name };
    const request = { Name, Labels, Driver: entry.driver, DriverOpts: entry.driver_opts };
    if (!exists) await create("Volume", request);
  }
}

/** `down -v` deletes only the data of services, because nothing says whose files the others have. */
export async function nameUnusedVolumes(context: VerbContext, project: Named): Promise<void> {
  for (const { Name, exists, hasUsers } of await unusedVolumes(context, project)) {
    if (hasUsers) {
      context.warn(`${Name} stays, because it may have the data of another app.`);
    } else if (exists) {
      context.warn(`No service uses ${Name}, so it stays: "fleet volume rm ${Name}" deletes it.`);
    }
  }
}
