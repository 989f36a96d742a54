import { deepStrictEqual } from "node:assert/strict";
import { dispensable, dispensableCache, type EngineImage } from "./cleanup.ts";

const HOUR = 3_600_000;
const NOW = 1_000 * HOUR;
const allPulls = new Map<string, number>();
const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const image = (Id: string, more: Partial<EngineImage> = {}): EngineImage => ({
  Id,
  RepoTags: [`${Id}:1`],
  RepoDigests: [`${Id}@${digest(Id)}`],
  ...more,
});

Deno.test("only images that the node pulled for tasks, and that nobody needs, are dispensable", () => {
  const images = [
    image("a"),
    image("b"),
    image("c", { RepoTags: null }),
    image("d"),
    image("e"),
    image("f"),
    image("0"),
    image("1"),
    { Id: digest("1") },
    image("2", { RepoTags: ["2:1", "of-a-person:1"] }),
  ];
  const pulled = new Map([
    ["a:1", NOW - 30 * HOUR],
    ["a", NOW - 30 * HOUR],
    ["b", NOW - 50 * HOUR],
    ["e", NOW - HOUR],
    ["b:1", NOW - 50 * HOUR],
    [`c@${digest("c")}`, NOW - 70 * HOUR],
    ["d:1", 0],
    ["e:1", NOW - HOUR],
    ...["0:1", "1:1", "2:1", "d", "0", "1", "2", digest("1")].map((name) => [name, 0] as const),
  ]);
  const needed = ["0:1", `other:2@${digest("1")}`];
  const found = dispensable(images, { used: new Set(["d"]), needed, pulled, allPulls, nowMs: NOW });
  deepStrictEqual(found.map(({ Id }) => Id), ["c", "b", "a"]);
});

Deno.test("images have one name for services, pulls and the engine", () => {
  const images = [
    image("kept", { RepoTags: ["nginx:latest"] }),
    image("rest", { RepoTags: ["redis:7"] }),
    image("hub", { RepoTags: ["acme/app:1"] }),
    image("own", { RepoTags: ["ghcr.io/acme/app:1"] }),
  ];
  const pulled = new Map(
    ["nginx:latest", "docker.io/library/redis:7", "docker.io/acme/app:1", "ghcr.io/acme/app:1"]
      .concat(images.map(({ Id }) => Id)).map((name) => [name, 0]),
  );
  const found = (...needed: string[]) =>
    dispensable(images, { used: new Set(), needed, pulled, allPulls, nowMs: NOW }).map(({ Id }) =>
      Id
    );
  deepStrictEqual(found("nginx", "docker.io/acme/app:1"), ["own", "rest"]);
  deepStrictEqual(found("docker.io/library/nginx", "ghcr.io/acme/app:1"), ["hub", "rest"]);
});

Deno.test("an image that a person has pulled or built is never dispensable", () => {
  const found = dispensable(["a", "b", "c", "d", "e"].map((id) => image(id)), {
    ...{ used: new Set<string>(), needed: [], nowMs: NOW },
    // The tag e:1 now names an image that fleet has never pulled.
    pulled: new Map(["a", "b", "c", "d", "a:1", "b:1", "c:1", "d:1", "e:1"].map((one) => [one, 0])),
    allPulls: new Map([
      ["docker.io/library/a:1", NOW - HOUR],
      [`b@${digest("b")}`, NOW - HOUR],
      ["c:1", 100],
      ["d:1", NOW - 500 * HOUR],
    ]),
  });
  deepStrictEqual(found.map(({ Id }) => Id), ["c"]);
});

Deno.test("build cache is dispensable if fleet's builds made it and used it last", () => {
  const at = (hour: number) => new Date(hour * HOUR).toISOString();
  const record = (ID: string, made: number, used: number, InUse = false) => (
    { ID, InUse, CreatedAt: at(made), LastUsedAt: at(used) }
  );
  const records = [
    record("parent", 10, 20),
    record("child", 11, 11),
    record("busy", 10, 10, true),
    record("made by a person", 5, 10),
    record("used by a person", 10, 15),
    record("used today", 10, 990),
  ];
  const builds = [10, 20, 990].map((hour) => [hour * HOUR, (hour + 1) * HOUR] as const);
  deepStrictEqual(dispensableCache(records, builds, NOW), ["child", "parent"]);
});
