import assert from "node:assert/strict";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { App } from "../apps.ts";
import { type ClusterData, dataByApp, schedulesText } from "./by_app.ts";

const volume = (Name: string, Node = "h1"): ListedVolume => (
  { Name, Node, NodeID: Node, Available: true, Tasks: [], Copies: [] }
);
const [db, media, old] = [volume("db"), volume("/srv/a@b"), volume("old")];
const app = (name: string, volumes: readonly ListedVolume[]): App => ({
  ...{ name, path: `stack/${name}`, volumes, problems: [], jobs: [], isResting: false },
  services: volumes.map(() => ({} as App["services"][number])),
  state: { tone: "ok", label: "" },
});

/** `reader` only mounts the data of `shop`, and `down` has no services. */
const sorted = (more: Partial<ClusterData>): ReturnType<typeof dataByApp> =>
  dataByApp([app("shop", [db, media]), app("reader", [media]), app("down", [])], {
    Volumes: [db, volume("db", "h2"), media, old, volume("stray")],
    statuses: Object.entries({ shop: [db, media], reader: [], down: [old] }).map(([Name, own]) => ({
      ...{ Name, HasRepository: true, IsCommon: true },
      Data: own.map((one) => ({ ...one, Excluded: false })),
    })),
    ...{ Kept: [], schedules: [], ...more },
  });

Deno.test("data is listed with the app that backs it up, also while that is down", () => {
  const { ofApps, rest } = sorted({});
  assert.deepEqual(ofApps.map(({ used }) => used), [[db, media], [old]]);
  assert.deepEqual(ofApps[0]!.unused, [volume("db", "h2")]);
  assert.deepEqual(rest.unused, [volume("stray")]);
});

Deno.test("the data that one operation has set aside is one set, and the newest is first", () => {
  const ids = [
    "db@2026-01-01T03:00:00.100Z",
    "/srv/a@b@2026-01-01T03:00:00.101Z",
    "db@unfinished",
    "db@2026-01-02T03:00:00.000Z",
    "gone@2026-01-01T03:00:00.100Z",
  ];
  const common = {
    Node: "h1",
    NodeID: "h1",
    Reason: "moved",
    IsUnique: false,
    CanComeBack: true,
  } as const;
  const Kept = ids.map((ID) => ({ ...common, ID, Name: ID.slice(0, ID.lastIndexOf("@")) }));
  const { ofApps, rest } = sorted({ Kept });
  const sets = ofApps[0]!.kept.map(({ parts }) => parts.map(({ ID }) => ids.indexOf(ID)));
  assert.deepEqual(sets, [[3], [0, 1], [2]]);
  assert.equal(rest.kept.length, 1);
});

Deno.test("an app has a schedule as a whole, or if each of its volumes has one", () => {
  const text = (Of: "stack" | "volume", ...names: string[]): string => {
    const schedules = names.map((Name) => ({ Of, Name, Schedule: "@daily", Zone: "UTC" }));
    return schedulesText(sorted({ schedules }).ofApps);
  };
  assert.match(text("stack"), /^No app/);
  assert.match(text("stack", "shop"), /^Every app/);
  assert.match(text("volume", db.Name, media.Name), /^Every app/);
  assert.equal(text("volume", db.Name), "A schedule is missing for shop.");
});
