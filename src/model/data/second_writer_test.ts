import assert from "node:assert/strict";
import { holdsOwnDatabase, keepsDatabase } from "./database_writers.ts";
import { isCopy, isSecondWriter } from "./second_writer.ts";
import { isLasting, type Writer, writerAt } from "./writer.ts";

const PG = "/var/lib/postgresql/data";
const db = { image: "postgres:17", target: PG, command: "", otherData: [] };
const app = {
  ...{ image: "sonarr", target: "/downloads", command: "", service: "app" },
  ...{ otherData: ["/srv/a/config"], projectFolder: "/srv/a" },
};
const other = { otherData: ["/srv/b/config"], projectFolder: "/srv/b" };

type Case = [own: Writer, other: Partial<Writer>, isDatabase?: true];

const NEIGHBOURS: Record<string, Case> = {
  "another app": [app, { image: "jellyfin" }],
  "an app of the same image with its own settings": [app, other],
  "an app of the same image with another name": [app, { service: "anime" }],
  "an app of the same image without other data": [app, { ...other, otherData: [] }],
  "a second app on media with an SQLite file": [app, { ...other, service: "anime" }, true],
  "a shell in the app's image": [app, { command: "sh" }],
  "the app's worker on its SQLite file": [app, { command: "worker" }, true],
  "tar on a database's volume": [db, { image: "busybox", command: "tar c ." }, true],
  "a file manager around a database": [db, { target: "/work", isPart: true }, true],
};

const SECOND_WRITERS: Record<string, Case> = {
  "the same project under another name": [app, { otherData: ["twin_config"] }],
  "a script, as a node reports it": [{ ...app, command: "a\nb" }, { command: "a?b" }],
  "a copy of the project on the same data": [app, { projectFolder: "/srv/b" }],
  "docker run of the app's image": [app, { service: undefined, projectFolder: undefined }],
  "a copy of the project on its SQLite file": [app, other, true],
  "the same app under another name on its SQLite file": [app, { service: "anime" }, true],
  "a database of another image": [db, { image: "paradedb", target: "/var/lib/postgresql" }],
  "a database around the data": [db, { target: "/var/lib/postgresql", isPart: true }],
  "a database with other flags and paths": [
    { ...db, image: "localhost:5000/a/redis:7@sha256:0", target: "/data" },
    { image: "valkey", target: "/x", command: "--port 1" },
    true,
  ],
  "the same image, of which an old node says no more": [app, {
    ...{ command: undefined, otherData: undefined, service: undefined, projectFolder: undefined },
  }],
};

Deno.test("only a second database or a second copy of the service is a second writer", () => {
  for (const [cases, expected] of [[NEIGHBOURS, false], [SECOND_WRITERS, true]] as const) {
    for (const [name, [own, change, isDatabase = false]] of Object.entries(cases)) {
      assert.equal(isSecondWriter(own, { ...own, ...change }, isDatabase), expected, name);
    }
  }
});

Deno.test("a spec names the mount with a database's files, and not that with its dumps", () => {
  const kept = (Image: string, targets: string[], more = {}) => {
    const Mounts = targets.map((Target, i) => ({ Source: `/srv/${i}`, Target }));
    const spec = { ContainerSpec: { Image, Mounts, ...more } };
    return targets.filter((target, i) =>
      keepsDatabase(spec, writerAt(spec, { name: `/srv/${i}`, target }))
    );
  };
  assert.deepEqual(kept("postgres", [PG, "/backups"]), [PG]);
  assert.deepEqual(kept("own", ["/pg", "/data"], { Env: ["PGDATA=/pg/17"] }), ["/pg"]);
  assert.deepEqual(kept("redis", ["/data", "/logs"]), ["/data"]);
  assert.deepEqual(kept("postgres", ["/dumps"], { Args: ["pg_dump"] }), []);
  assert.deepEqual(kept("paperless", ["/data"]), []);
});

Deno.test("a database's file among the media is not that of an app whose settings have one", () => {
  const isOwn = (...seen: string[]) => holdsOwnDatabase("/media", app, (one) => seen.includes(one));
  assert.deepEqual([isOwn(), isOwn("/media"), isOwn("/media", "/srv/a/config")], [
    false,
    true,
    false,
  ]);
});

Deno.test("a container lasts if it has a restart policy, or is a service of Compose", () => {
  assert.ok(isLasting({}, "always") && isLasting({ "com.docker.compose.oneoff": "False" }, "no"));
  assert.ok(!isLasting({ "com.docker.compose.oneoff": "True" }, ""));
});

Deno.test("only a container that is certainly the same service is a copy", () => {
  const none = { isOwnProject: false, isOneOff: false, isServer: false, holdsDatabase: false };
  const server = { ...db, service: "db" };
  const run = { isOwnProject: true, isOneOff: true };
  const cases: [string, boolean, Writer, Partial<Writer>, Partial<typeof none>][] = [
    ["up after an edit", true, app, { image: "x", command: "y" }, { isOwnProject: true }],
    ["run of the server", true, server, {}, { ...run, isServer: true }],
    ["another project's server", true, server, { command: "-c fsync=on" }, { isServer: true }],
    ["another project on the app's SQLite file", true, app, {}, { holdsDatabase: true }],
    ["a dump", false, server, { command: "pg_dump" }, { ...run, isServer: true }],
    ["a backup image", false, server, { image: "postgres-backup" }, { isServer: true }],
    ["a sidecar of the project", false, server, { service: "dump" }, { isOwnProject: true }],
    ["a folder around the data", false, server, { isPart: true }, { isServer: true }],
    ["run of an app", false, app, {}, { ...run, holdsDatabase: true }],
    ["the same image on shared media", false, app, {}, {}],
    ["an app with its own settings", false, app, other, { holdsDatabase: true }],
  ];
  for (const [name, expected, own, change, facts] of cases) {
    assert.equal(isCopy(own, { ...own, ...change }, { ...none, ...facts }), expected, name);
  }
});
