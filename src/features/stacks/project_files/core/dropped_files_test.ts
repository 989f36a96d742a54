import assert from "node:assert/strict";
import { packedFolder } from "@/tests/support/packed_folder.ts";
import { droppedFilesWarning } from "./dropped_files.ts";

const UPLOADS = {
  stack: "shop",
  relative: "./uploads",
  source: "/var/lib/fleet-stacks/shop/uploads",
  before: packedFolder({ a: "1", b: "1", c: "1" }),
};

Deno.test("the warning names removed and replaced files, and their new place", () => {
  assert.equal(
    droppedFilesWarning({ ...UPLOADS, after: packedFolder({ b: "2", c: "1", d: "1" }) }),
    './uploads: the deployment removes "a", and replaces "b"; the node moves the old files from /var/lib/fleet-stacks/shop/uploads to /var/lib/fleet-stacks/_aside/shop, except those that a service has changed',
  );
  const before = packedFolder(Object.fromEntries([..."\nbcdefgh"].map((name) => [name, ""])));
  assert.match(
    droppedFilesWarning({ ...UPLOADS, before, after: packedFolder({}) })!,
    /removes "\\n", "b", "c", "d", "e" and 3 more;/,
  );
});

Deno.test("there is no warning if the node takes nothing out", () => {
  for (
    const change of [
      { after: undefined },
      { after: packedFolder({ a: "1", b: "1", c: "1", d: "1" }, 0o600) },
      { after: packedFolder({}), source: "/srv/uploads" },
      { after: packedFolder({}), before: "AAAA" },
      { after: "AAAA" },
    ]
  ) assert.equal(droppedFilesWarning({ ...UPLOADS, ...change }), undefined);
});
