/** The ways in which people lay out their data. Each is a project that a test can start. */
import { type FileSystem, mountDisk } from "./disks.ts";
import { DATA, HOME, PROJECTS, SHARE } from "./folders.ts";
import type { HomeHost } from "./home_host.ts";
import { idleService, loadToolsImage, TOOLS_IMAGE } from "./images.ts";

const LIBRARY_FILES = 20_000;
/** Btrfs needs 114 MiB. */
const SMALL_DISK_MIB = 128;
const MEDIA = `${DATA}/media`;

export interface LayoutSpec {
  /** The project's folder. Its last part is the project's name. */
  readonly folder: string;
  readonly services: Readonly<Record<string, object>>;
  /** The paths that hold the project's data, absolute or relative to `folder`. */
  readonly data: readonly string[];
  /** Runs at every start of the host. */
  readonly mounts?: string;
  /** Runs once in `folder`, after `mounts`. */
  readonly fill: string;
  /** A second project that uses the same data. */
  readonly sharedWith?: Pick<LayoutSpec, "folder" | "services">;
}

/** Writes `rows` into each folder. */
const rowsIn = (...folders: string[]) =>
  folders.map((folder) => `mkdir -p ${folder}; echo precious >${folder}/rows`).join("\n");

const inData = (name: string) => ({
  folder: `${PROJECTS}/${name}`,
  services: { app: idleService("./data:/data") },
  data: ["data"],
  fill: rowsIn("data"),
});

const smallDisk = (name: string, below: string, fileSystem: FileSystem = "ext4") =>
  mountDisk({ name, mib: SMALL_DISK_MIB, fileSystem }, `${PROJECTS}/${name}${below}`);

const NESTED = { app: idleService("./data:/data"), db: idleService("./data/db:/data") };

/** Keeps the database open, so its write-ahead log is in the container, beside the mounted file. */
const SQLITE_WRITER = "(echo \"insert into rows values ('from the app');\"; exec sleep 100000) |" +
  " sqlite3 /data/app.db";

const SPECS = {
  "mount point": { ...inData("mounted"), mounts: smallDisk("mounted", "/data") },
  "mount inside": {
    ...inData("dataset"),
    mounts: smallDisk("dataset", "/data/child"),
    fill: rowsIn("data", "data/child"),
  },
  "Btrfs subvolume": {
    ...inData("subvolume"),
    mounts: smallDisk("subvolume", "", "btrfs"),
    fill: `btrfs -q subvolume create data; chattr +C data; ${rowsIn("data")}`,
  },
  "link": {
    ...inData("linked"),
    data: [`${DATA}/linked`],
    fill: `${rowsIn(`${DATA}/linked`)}; ln -s ../../linked data`,
  },
  "nested folders": { ...inData("nested"), services: NESTED, fill: rowsIn("data", "data/db") },
  "nested link": {
    ...inData("nested-link"),
    services: NESTED,
    data: ["data", `${DATA}/fast`],
    fill: `${rowsIn("data", `${DATA}/fast`)}; ln -s ../../../fast data/db`,
  },
  "project folder": {
    folder: `${PROJECTS}/dot`,
    services: { app: idleService(".:/data") },
    data: ["."],
    fill: rowsIn("."),
  },
  "SQLite file": {
    folder: `${PROJECTS}/sqlite`,
    services: {
      app: {
        ...idleService("./app.db:/data/app.db"),
        image: TOOLS_IMAGE,
        command: ["sh", "-c", SQLITE_WRITER],
      },
    },
    data: ["app.db"],
    fill: `sqlite3 app.db "pragma journal_mode=wal; create table rows (text);
      insert into rows values ('precious')"`,
  },
  "hard links": {
    folder: `${PROJECTS}/downloader`,
    services: { app: idleService(`${MEDIA}/downloads:/downloads`, `${MEDIA}/films:/films`) },
    sharedWith: {
      folder: `${PROJECTS}/player`,
      services: { app: idleService(`${MEDIA}/films:/films`) },
    },
    data: [`${MEDIA}/downloads`, `${MEDIA}/films`],
    fill: `${rowsIn(`${MEDIA}/downloads`)}; cp -al ${MEDIA}/downloads ${MEDIA}/films`,
  },
  "many files": {
    folder: `${PROJECTS}/photos`,
    services: { app: idleService("./library:/library"), db: idleService("./data:/data") },
    data: ["library", "data"],
    fill: `${rowsIn("data")}; mkdir library
      perl -e 'for (1..${LIBRARY_FILES}) {
        mkdir(my $album = "library/" . $_ % 100);
        open(my $file, ">", "$album/$_.jpg") or die $!; print $file $_ }'`,
  },
  "RAM disk": {
    ...inData("logging"),
    services: { app: idleService("./data:/data", "./logs:/logs") },
    mounts: `mkdir -p ${PROJECTS}/logging/logs
      mount -t tmpfs -o size=16m logs ${PROJECTS}/logging/logs`,
    fill: `${rowsIn("data")}; echo started >logs/app.log`,
  },
  "network share": {
    ...inData("archive"),
    services: { app: idleService("./data:/data", `${SHARE}/archive:/archive`) },
    data: ["data", `${SHARE}/archive`],
    // Without caches, every access needs the server.
    mounts: `mkdir -p "$host/nas"
      setsid -f sh -c 'echo $$ >/run/nas.pid; exec "$@"' sh \\
        bindfs -f -o attr_timeout=0,entry_timeout=0 "$host/nas" ${SHARE} >"$host/nas.log" 2>&1
      timeout 60 sh -c 'until mountpoint -q ${SHARE}; do sleep 0.1; done'`,
    fill: rowsIn("data", `${SHARE}/archive`),
  },
  "private home": {
    folder: `${HOME}/apps/private`,
    services: { app: { ...idleService("./data:/data"), user: "1000:1000" } },
    data: ["data"],
    fill: `${rowsIn("data")}; chown -R 1000:1000 ${HOME}/apps
      chown 1000:1000 ${HOME}; chmod 700 ${HOME}`,
  },
} satisfies Record<string, LayoutSpec>;

export type Layout = keyof typeof SPECS;
export const LAYOUTS: Readonly<Record<Layout, LayoutSpec>> = SPECS;

export async function addLayout(host: HomeHost, layout: Layout): Promise<void> {
  const spec = LAYOUTS[layout];
  if (layout === "SQLite file") await loadToolsImage(host);
  if (spec.mounts) await host.atEveryStart("disks", spec.mounts);
  for (const { folder, services } of [spec, ...spec.sharedWith ? [spec.sharedWith] : []]) {
    await host.writeProject(folder, { services });
  }
  await host.sh(spec.fill, { cwd: spec.folder });
}
