/** The kinds of mounts that people's apps have. A container sees each below `/m/NAME`. */
import { DATA, HOME } from "../home_server/folders.ts";
import { type Edit, editDatabase, editFile, editFolder, editSparseFile } from "./edits.ts";

/** `user` runs as user 1000, and `sqlite` keeps a database open. */
export type ServiceName = "app" | "db" | "user" | "sqlite";

export interface Mount {
  readonly service: ServiceName;
  /** As the compose file has it. Absent for an anonymous volume. */
  readonly source?: string;
  /** The path below `/m/NAME`. */
  readonly below?: string;
  readonly isReadOnly?: boolean;
  /** The app edits a writable mount, and the owner edits the source of a read-only one. */
  readonly edit?: Edit;
}

export interface MountKind {
  readonly mounts: readonly Mount[];
  /** Runs once in the project's folder. */
  readonly fill?: string;
  /** A folder of the project that is a disk of its own. */
  readonly disk?: string;
  /** The files are not the app's: no backup has them, and no restore may change them. */
  readonly isForeign?: boolean;
  /** fleet may refuse to run the app on another machine. */
  readonly staysHome?: boolean;
}

/** A link on every host to a folder that all hosts see, as they would see a file server. */
export const SERVER = "/srv/nas/server";
export const SHARED = `${SERVER}/uploads`;
export const LIBRARY = `${SERVER}/films`;
export const DATABASE = "/m/sqlite/app.db";

const rowsIn = (...folders: string[]): string =>
  folders.map((folder) => `mkdir -p "${folder}"; seq 20000 >"${folder}/rows"`).join("\n");

const writable = (source: string, more: Partial<Mount> = {}): Mount => (
  { service: "app", source, edit: editFolder, ...more }
);
const readOnly = (source: string, edit: Edit = editFolder): Mount => (
  { service: "app", source, isReadOnly: true, edit }
);

const ODD_NAMES = [
  String.raw`Icon\r`,
  String.raw`caf\351`,
  String.raw`caf\303\251`,
  String.raw`two\nlines`,
  String.raw`back\\slash`,
  " -rf [a]*?",
];

const KINDS = {
  "named": { mounts: [writable("named")] },
  "anonymous": { mounts: [{ service: "app", edit: editFolder }] },
  "data": { mounts: [writable("./data")], fill: rowsIn("data") },
  "nested": {
    mounts: [writable("./outer"), writable("./outer/db", { service: "db" })],
    fill: rowsIn("outer", "outer/db"),
  },
  "part-read-only": {
    mounts: [writable("./web"), { service: "db", source: "./web/static", isReadOnly: true }],
    fill: rowsIn("web", "web/static"),
  },
  "mount-point": { mounts: [writable("./disk")], disk: "disk", fill: rowsIn("disk") },
  "mount-inside": {
    mounts: [writable("./pool")],
    disk: "pool/dataset",
    fill: rowsIn("pool", "pool/dataset"),
  },
  "link": {
    mounts: [writable("./linked")],
    fill: `${rowsIn(`${DATA}/linked`)}; ln -s ../../linked linked`,
  },
  "project": { mounts: [writable(".")] },
  "pwd": { mounts: [writable("$PWD/state")], fill: rowsIn("state") },
  "pwd-read-only": { mounts: [readOnly("$PWD/html")], fill: rowsIn("html") },
  "data-in-read-only": {
    mounts: [
      readOnly("./src"),
      writable("./src/uploads", { below: "/uploads" }),
      { service: "db", source: "./src", isReadOnly: true },
    ],
    fill: `${rowsIn("src", "src/uploads")}; seq 800000 >src/uploads/video`,
  },
  "small-read-only": { mounts: [readOnly("./conf")], fill: rowsIn("conf") },
  "large-read-only": {
    mounts: [readOnly("./site")],
    fill: `${rowsIn("site")}; seq 800000 >site/video`,
    staysHome: true,
  },
  "read-only-file": { mounts: [readOnly("./Caddyfile", editFile)], fill: "echo first >Caddyfile" },
  "file": {
    mounts: [writable("./settings.json", { edit: editFile })],
    fill: "echo first >settings.json",
  },
  "sqlite": {
    mounts: [writable("./app.db", { service: "sqlite", below: "/app.db", edit: editDatabase })],
    fill: "sqlite3 app.db 'pragma journal_mode=wal; create table rows (text)'",
  },
  "hard-links": {
    mounts: [
      writable(`${DATA}/media/downloads`, { below: "/downloads" }),
      writable(`${DATA}/media/films`, { below: "/films" }),
    ],
    fill: `mkdir -p ${DATA}/media/downloads; cd ${DATA}/media; seq 9000 >downloads/film
      ln downloads/film downloads/again; cp -al downloads films`,
  },
  "shared": { mounts: [writable(SHARED)], isForeign: true },
  "library": {
    mounts: [{ service: "app", source: LIBRARY, isReadOnly: true }],
    isForeign: true,
    staysHome: true,
  },
  "sparse": {
    mounts: [writable("./images", { edit: editSparseFile })],
    fill: "mkdir images; echo boot >images/disk; truncate -s 32M images/disk",
  },
  "odd-names": {
    mounts: [writable("./my files")],
    fill: `mkdir "my files"; cd "my files"; mkdir empty; : >nothing; ln -s /nowhere dangling
      ${ODD_NAMES.map((name, i) => `echo ${i} >"./$(printf './${name}')"`).join("\n")}`,
  },
  "user-1000": {
    mounts: [writable(`${HOME}/private/data`, { service: "user" })],
    fill: `${rowsIn(`${HOME}/private/data`)}
      chown -R 1000:1000 ${HOME}/private; chmod 700 ${HOME}/private ${HOME}/private/data`,
  },
} satisfies Record<string, MountKind>;

export type KindName = keyof typeof KINDS;
export const MOUNT_KINDS: Readonly<Record<KindName, MountKind>> = KINDS;
export const KIND_NAMES = Object.keys(KINDS) as KindName[];

export const targetOf = (kind: KindName, { below = "" }: Mount): string => `/m/${kind}${below}`;
