import type { UiAsset } from "../api/ui/ui_options.ts";
import { FleetError } from "../base/errors.ts";
import { ownFolder } from "./own_command.ts";

const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
  webmanifest: "application/manifest+json",
};

/**
 * The dashboard's files by path. In a build, they are in the folder `ui` next to the program. When
 * fleet runs from source, they are in `dist/ui`.
 * @throws FleetError unimplemented when there are none
 */
export async function loadUiAssets(): Promise<ReadonlyMap<string, UiAsset>> {
  for (const folder of [`${ownFolder()}/ui`, `${ownFolder()}/../../dist/ui`]) {
    const assets = await readFolder(folder);
    if (assets.size > 0) return assets;
  }
  throw new FleetError(
    "unimplemented",
    "this program was built without the dashboard; build it with deno task compile",
  );
}

async function readFolder(folder: string): Promise<Map<string, UiAsset>> {
  const assets = new Map<string, UiAsset>();
  try {
    for await (const { name } of Deno.readDir(folder)) {
      if (!name.endsWith(".gz")) continue;
      const path = name.slice(0, -".gz".length);
      const type = TYPES[path.slice(path.lastIndexOf(".") + 1)] ?? "application/octet-stream";
      const [gzip, brotli] = await Promise.all(
        [name, `${path}.br`].map((file) => Deno.readFile(`${folder}/${file}`)),
      );
      assets.set(path, { type, gzip: gzip!, brotli: brotli! });
    }
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  return assets;
}
