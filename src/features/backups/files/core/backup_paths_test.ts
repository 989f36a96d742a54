import assert from "node:assert/strict";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { dataMountedBelow, describePart, pathOfPart, resolvePath } from "./backup_paths.ts";

const service = (name: string, ...mounts: string[]) => ({
  Name: `shop_${name}`,
  TaskTemplate: {
    ContainerSpec: {
      Mounts: mounts.map((mount) => {
        const [Source = "", Target, Subpath] = mount.split(":");
        const Type = Source.startsWith("/") ? "bind" : "volume";
        return { Type, Source, Target, VolumeOptions: { Subpath } };
      }),
    },
  },
});
const part = (Name: string, slot: string, Node = "h1") => (
  { Name, Node, Slots: [`shop_${slot}`], Snapshot: Node }
);
/** The project is on a laptop, so its folder `./data` has another path on the node. */
const record = {
  Stack: "shop",
  Parts: [
    part("/stacks/shop/data", "web.1"),
    part("shop_uploads", "web.1"),
    part("/data", "web.1"),
    part("shop_db", "db.1"),
    part("shop_db", "db.2", "h2"),
  ],
  State: {
    Services: [
      service("web", "/stacks/shop/data:/www", "shop_uploads:/www/up", "/data:/media"),
      service("db", "shop_db:/data"),
      service("cron", "shop_uploads:/www", "shop_uploads:/small:thumbs/small"),
    ],
    Data: [{ Service: "web", Target: "/www", Source: "/stacks/shop/data", Path: "./data" }],
    Version: { Folder: { Path: "/home/ann/shop", Home: "/home/ann" } },
  },
} as unknown as StackRecord;

function resolved(path: string): string | undefined {
  const meaning = resolvePath(record, path);
  return meaning?.kind === "data"
    ? pathOfPart(record, meaning.part) + meaning.inner
    : meaning?.path;
}

Deno.test("a path is named as in the project, by its volume, or as in a container", () => {
  const expected = {
    "./data/a": "./data/a",
    "data//a/": "./data/a",
    "/stacks/shop/data/a": "./data/a",
    "web:/www/a": "./data/a",
    "web:/www/up/a": "shop_uploads/a",
    "cron:/www/a": "shop_uploads/a",
    "/small/a": "shop_uploads/thumbs/small/a",
    "/small": "shop_uploads/thumbs/small",
    "uploads/a:b": "shop_uploads/a:b",
    "shop_uploads/../../a": "shop_uploads/a",
    "/media/a": "h1:/data/a",
    "db.2:/data/a": "h2:shop_db/a",
    "h1:db": "h1:shop_db",
    "./data/../.env": "/home/ann/shop/.env",
    "web:/etc/passwd": undefined,
  };
  for (const [path, meaning] of Object.entries(expected)) {
    assert.equal(resolved(path), meaning, path);
  }
  for (const part of record.Parts) {
    assert.deepEqual(resolvePath(record, pathOfPart(record, part)), {
      kind: "data",
      part,
      inner: "",
    });
  }
});

Deno.test("a path with several meanings is refused with each of them", () => {
  assert.throws(() => resolved("/www/a"), /one of \.\/data\/a, shop_uploads\/a$/);
  assert.throws(() => resolved("db/a"), /one of h1:shop_db\/a, h2:shop_db\/a$/);
});

Deno.test("a list does not guess the type of a mounted path from its name", () => {
  const typeOf = (name: string) => describePart(record, part(name, "web.1")).Type;
  assert.deepEqual(["/srv/acme.json", "/srv/a", "shop.db"].map(typeOf), [
    "mount",
    "mount",
    "folder",
  ]);
});

Deno.test("a container's folder includes the data that is mounted below it", () => {
  const Services = [
    service("web", "/stacks/shop/data:/www", "shop_uploads:/www/a/up:new", "shop_cache:/www/cache"),
    // The inner mount shows what the outer one has there anyway.
    service("cron", "/stacks/shop/data:/site", "/stacks/shop/data/logs:/site/logs"),
  ];
  const nested = { ...record, State: { ...record.State, Services } } as unknown as StackRecord;
  const expected = {
    "/www": ["shop_uploads/new"],
    "web:/www/a/": ["shop_uploads/new"],
    "/www/a/up": [],
    "/www/b": [],
    "/site": [],
    "./data": [],
    "/stacks/shop/data": [],
  };
  for (const [path, below] of Object.entries(expected)) {
    assert.deepEqual(dataMountedBelow(nested, path), below, path);
  }
});
