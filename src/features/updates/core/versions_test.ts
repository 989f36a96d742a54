import assert from "node:assert/strict";
import { newerTags, versionIn } from "./versions.ts";

Deno.test("a newer tag has the same form, and a major step is told apart", () => {
  const cases = [
    [
      "postgres:17.2-alpine",
      "17.3 17.3-alpine 17.10-alpine 18-alpine 18.0-alpine3.21",
      "17.10-alpine",
    ],
    ["postgres:16", "15 16.4 17 18 18beta1 latest", "18!"],
    ["postgres:9.5", "9.6", "9.6!"],
    ["mariadb:11.4.2", "11.4.5 11.8.1", "11.4.5 11.8.1!"],
    ["app:0.9.1", "0.9.2 0.10.0", "0.9.2 0.10.0!"],
    ["app:v1.2.0", "1.3.0 v1.3.0 v1.4.0-rc1", "v1.3.0"],
    ["alpine:3", "20250108 1234567", ""],
    ["app:2024.12.1", "2024.12.5 2025.1.0", "2024.12.5 2025.1.0!"],
    ["sonarr:4.0.9.2332-ls250", "4.0.9.2332-ls251 4.0.10.1-ls9 4.0.11.1", "4.0.10.1-ls9"],
    ["nginx:1.26.2-r0-ls300", "1.26.2-r1-ls301", "1.26.2-r1-ls301"],
    ["app:latest", "1 2", ""],
    ["app:1a2b3c4", "2a2b3c4", ""],
  ];
  for (const [image = "", all = "", expected] of cases) {
    const [name = "", tag = ""] = image.split(":");
    const found = newerTags(`library/${name}`, tag, all.split(" "));
    assert.equal(found.map(({ Tag, IsMajor }) => Tag + (IsMajor ? "!" : "")).join(" "), expected);
  }
});

Deno.test("an image tells its own version or its database's, but not its base's", () => {
  const told = (name: string, Env: string[], labels: Record<string, string> = {}) => {
    const Labels = Object.fromEntries(
      Object.entries(labels).map(([key, value]) => [`org.opencontainers.image.${key}`, value]),
    );
    return Object.values(versionIn(name, { config: { Env, Labels } })).join(" ");
  };
  assert.equal(told("pgvector/pgvector", ["PG_MAJOR=17"], { version: "0.8.0" }), "17 17");
  assert.equal(told("library/mariadb", ["MARIADB_VERSION=1:11.4.2+maria~ubu2404"]), "11.4.2 11.4");
  assert.equal(told("nextcloud", ["PHP_VERSION=8.3.1", "NEXTCLOUD_VERSION=31.0.2"]), "31.0.2 31");
  assert.equal(told("acme/web", ["NODE_VERSION=22.1.0"], { version: "v2.1.0" }), "2.1.0 2");
  assert.equal(told("acme/web", [], { version: "24.04", "ref.name": "ubuntu" }), "");
  for (const version of ["main", "3f2a9c1", "20250108"]) {
    assert.equal(told("a", [], { version }), "");
  }
});
